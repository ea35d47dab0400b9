#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Plots rates, latencies, costs and recovery times. `plot.py RESULT.json OUT.png` uses matplotlib.

matplotlib is installed on demand into `.build-venv` in the checkout's root. Without pip or a network, `svg.py` draws
the same panels as SVG.
"""

import json
import subprocess
import sys
from pathlib import Path

from ratios import PERCENTILES, Slices, spread

ENGINES = {"postgres": "PostgreSQL", "mariadb": "MariaDB"}
VENV = Path(__file__).resolve().parent.parent / ".build-venv"
COLOURS = {
    "stock": "#7f7f7f", "sync-write": "#c49c94", "sync-on": "#8c564b", "semi-sync": "#8c564b", "ceiling": "#bcbd22",
    "ceiling-binlog": "#dbdb8d", "compact": "#1f77b4", "compact-binlog": "#aec7e8", "zones": "#2ca02c", "zones-binlog": "#98df8a",
}
TITLES = {"tpcb": "TPC-B", "select": "select-only"}
# The workloads that get a panel for each of the measures: title, unit and the value in a slice.
DETAILED = ("tpcb", "oltp_update_index", "oltp_write_only")
MEASURES = [(f"latency {name}", "ms", lambda s, name=name: s[name] * 1000) for name in PERCENTILES] + [
    ("log shipped per transaction and copy", "KB", lambda s: s["perTransaction"]["shippedBytes"] / 1024),
    ("servers' CPU time per transaction", "us",
     lambda s: sum(seconds for role, seconds in s["cpuPerTransaction"].items() if role != "clients") * 1e6),
]


def panels(results):
    """Dicts of title, unit, axis, groups (labels) and bars: system -> [(value, low, high) or None for each group]."""
    order = results["systems"]
    found = []
    main = Slices(results.get("main", {}).get("slices", []))
    larger = Slices(results.get("larger", {}).get("slices", []))
    kinds = list(dict.fromkeys(kind for kind, _ in main.steps() + larger.steps()))
    for kind in kinds:
        name = TITLES.get(kind, kind)
        steps = [(f"{clients}{label}", slices, kind, clients)
                 for label, slices in (("", main), (", data 4x", larger)) for one, clients in slices.steps() if one == kind]
        found.append(_panel(f"{name}, TPS against stock", "x stock", steps, [one for one in order if one != "stock"]))
        if kind in DETAILED:
            found += [_panel(f"{name}, {title}", unit, steps, order, get) for title, unit, get in MEASURES]
    found.append(_crashes(results.get("crash", {}).get("crashes", []), order))
    return [panel for panel in found if panel["groups"] and panel["bars"]]


def _bars(spreads):
    return {name: [one and (one.median, one.low, one.high) for one in values] for name, values in spreads.items() if any(values)}


def _panel(title, unit, steps, order, get=None):
    """A measure for each step, or without `get` the rate relative to stock."""
    spreads = {
        name: [slices.measure(name, kind, clients, get) if get else slices.ratio(name, "stock", kind, clients)
               for _, slices, kind, clients in steps]
        for name in order}
    return {"title": title, "unit": unit, "axis": "clients", "groups": [step[0] for step in steps], "bars": _bars(spreads),
            "line": None if get else 1.0}


def _crashes(crashes, order):
    spreads = {name: [spread(one["seconds"] for one in crashes if one["system"] == name)] for name in order}
    return {"title": "SIGKILL of the engine to the next commit", "unit": "s", "axis": "under load", "groups": [""],
            "bars": _bars(spreads), "line": None}


def heading(results):
    return f"Borealis and stock {ENGINES[results['engine']]}, {results['date']}, {results['machine']['cores']} cores, commit {results['machine']['commit']}"


def draw(results, target):
    import matplotlib

    matplotlib.use("Agg")
    from matplotlib import pyplot

    chosen = panels(results)
    figure, axes = pyplot.subplots((len(chosen) + 1) // 2, 2, figsize=(13, 4.2 * ((len(chosen) + 1) // 2)), squeeze=False)
    for axis in axes.flat[len(chosen):]:
        axis.axis("off")
    for axis, panel in zip(axes.flat, chosen):
        width = 0.8 / len(panel["bars"])
        for number, (name, values) in enumerate(panel["bars"].items()):
            present = [(at, v) for at, v in enumerate(values) if v]
            axis.bar(
                [at + (number - (len(panel["bars"]) - 1) / 2) * width for at, _ in present], [v[0] for _, v in present], width,
                yerr=[[v[0] - v[1] for _, v in present], [v[2] - v[0] for _, v in present]], capsize=2, label=name,
                color=COLOURS.get(name), error_kw={"linewidth": 0.8})
        if panel["line"]:
            axis.axhline(panel["line"], color="black", linewidth=0.8)
        axis.set_title(panel["title"])
        axis.set_ylabel(panel["unit"])
        axis.set_xticks(range(len(panel["groups"])), panel["groups"])
        axis.set_xlabel(panel["axis"])
        axis.legend(fontsize=8)
    figure.suptitle(heading(results))
    # The title takes half an inch, however many rows there are.
    figure.tight_layout(rect=(0, 0, 1, 1 - 0.5 / figure.get_figheight()))
    figure.savefig(target, dpi=110)


def _python():
    """Returns a Python with matplotlib, creating the virtual environment if needed, or None on failure."""
    python = VENV / "bin/python"
    try:
        if not python.exists():
            subprocess.run([sys.executable, "-m", "venv", VENV], check=True, capture_output=True, timeout=120)
        if subprocess.run([python, "-c", "import matplotlib"], capture_output=True).returncode != 0:
            pip = [python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "matplotlib"]
            subprocess.run(pip, check=True, capture_output=True, timeout=300)
    except (OSError, subprocess.SubprocessError):
        return None
    return python


def make(results, result_file, by_hand=False):
    """Writes the plot next to `result_file` and returns its path."""
    target = Path(result_file).with_suffix(".png")
    python = None if by_hand else _python()
    if python:
        done = subprocess.run([python, __file__, result_file, target], capture_output=True, text=True)
        if done.returncode == 0:
            return target
    import svg

    target = target.with_suffix(".svg")
    target.write_text(svg.draw(heading(results), panels(results), COLOURS))
    return target


if __name__ == "__main__":
    with open(sys.argv[1]) as file:
        draw(json.load(file), sys.argv[2])
