# SPDX-License-Identifier: Apache-2.0
#
# `make run` and `make test` do all their own setup and are safe to repeat.

SHELL := /bin/bash
# The toolchain's usual locations, for shells that do not have it on their PATH.
export PATH := $(PATH):/opt/swift/usr/bin:/usr/local/swift/usr/bin:$(HOME)/.local/share/swiftly/bin
# Setup and the tests need useradd, mkfs.ext4 and mariadbd. A plain `su` leaves their directories off the PATH.
export PATH := $(PATH):/usr/sbin:/sbin
SWIFT := swift
# The compilers spend much of their time in malloc. Huge pages and larger malloc caches cut compile time by a tenth.
BUILD := GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864:glibc.malloc.tcache_count=4000 $(SWIFT) build -c release
# scripts/compile chooses which libraries to optimize. The linker would then look for Swift's runtime beside that script.
RUNTIME := $$($(SWIFT) -print-target-info | sed -nE 's/.*"runtimeResourcePath": "(.*)".*/\1/p')
BUILD += -Xswiftc -driver-use-frontend-path -Xswiftc "$(CURDIR)/scripts/compile" -Xswiftc -resource-dir -Xswiftc "$(RUNTIME)"
# Without this, a target could import any other that happens to be built already.
BUILD += --explicit-target-dependency-import-check error
# BoringSSL is the only C++, and line numbers are enough for its backtraces.
BUILD += -Xcxx -gline-tables-only
# A third of its compile time would go to parsing the same standard headers.
BUILD += -Xcxx -fmodules -Xcxx -fno-implicit-module-maps -Xcxx "-fmodules-cache-path=$(CURDIR)/.build/cxx"
BUILD += -Xcxx "-fmodule-map-file=$(CURDIR)/scripts/cxx/module.modulemap" -Xcxx "--include=$(CURDIR)/scripts/cxx/standard.hpp"
BOREALIS := .build/release/borealis
SEEDS ?= 1..2000
MINUTES ?= 10
ENGINE ?= postgres

# Every build needs the packages that `setup` installs, and two builds cannot share the build directory.
.NOTPARALLEL:
.PHONY: run setup build build-tests shim test test-long test-upstream unit integration sim fuzz soak torture terraform bench bench-failover bench-proxy bench-api lint format down clean

## Install what is missing, build, start a region with a cluster of each engine, print a psql and a mysql line.
## ARGS go to `borealis up`.
run: setup build
	scripts/run $(ARGS)

## Install any missing Debian packages. Fast if there are none.
setup:
	scripts/setup

## The program and the shim, in release mode.
build: shim
	$(BUILD) --product borealis
	$(BUILD) --product simulate
	$(BUILD) --product codecprobe

shim:
	$(MAKE) --no-print-directory -s -C Shim

## Build the programs and unit tests together, so that the tests compile while the last large target occupies one core.
## The Python packages are installed in parallel.
build-tests: shim
	nice -n 19 bash -e Tests/Integration/environment & $(BUILD) --build-tests && wait $$!

## All tests. The simulator runs alone, because it keeps two cores busy.
test: setup build-tests
	scripts/check-purity
	scripts/test-unit --filter SimulationKitTests
	scripts/test Tests/*/run-* scripts/test-unit scripts/test-shim

## The full suites with real engines, including the tests that CI skips and longer randomized runs.
test-long: setup build
	Tests/Integration/run --long
	Tests/Integration/run mariadb --long
	Tests/API/run-api .
	BOREALIS_DIFFERENTIAL_SEEDS=1000 Tests/ProxyConformance/run-conformance .

## The engines' own test suites, downloaded from Debian, on a volume and through the proxy.
test-upstream: setup build
	Tests/Upstream/run $(ARGS)

## Only the unit tests: make unit ARGS="--filter SnapshotTests"
unit: setup build-tests
	scripts/test-unit $(ARGS)

## Only the tests with real engines.
integration: setup build
	scripts/test Tests/*/run-*

## The simulator over an inclusive range of seeds: make sim SEEDS=1..100000
sim: setup
	$(BUILD) --product simulate
	.build/release/simulate --seeds $(SEEDS)

## Fuzz the proxy's parsers and state machines: make fuzz SEEDS=1..1000000
fuzz: SEEDS := $(if $(filter file,$(origin SEEDS)),1..1000000,$(SEEDS))
fuzz: setup
	$(BUILD) --product fuzz
	.build/release/fuzz --seeds $(SEEDS)

## Soak the proxy with connection churn while its servers are killed: make soak MINUTES=10
soak: setup build
	BOREALIS_SOAK_SECONDS=$$(( $(MINUTES) * 30 )) Tests/ProxyConformance/run-conformance test_soak.py

## Random kills under load: make torture MINUTES=30
torture: setup build
	Tests/Integration/torture --minutes $(MINUTES)

## Apply, change and destroy Examples/terraform with real Terraform.
terraform: setup build
	scripts/test-terraform

## Compare stock and Borealis on this machine: make bench ENGINE=mariadb ARGS="--rounds 1". ARGS=--help lists options.
bench: setup build
	ENGINE=$(ENGINE) Benchmarks/bench $(ARGS)

## Measure failover, lag and adding a reader: make bench-failover ARGS="--layout compact --clients 16". ARGS=--help
## lists options.
bench-failover: setup build
	Tests/Integration/bench-failover $(ARGS)

## Compare the proxy with PgBouncer (Debian package `pgbouncer`) in interleaved runs. ARGS=--help lists options.
bench-proxy: setup build
	Benchmarks/bench-proxy $(ARGS)

## How long the AWS API takes to describe fifty clusters.
bench-api: setup build
	source Tests/Integration/environment && "$$python" Benchmarks/bench-api $(ARGS)

lint:
	$(SWIFT) format lint --strict --recursive --parallel Sources Tests Package.swift

format:
	$(SWIFT) format --in-place --recursive --parallel Sources Tests Package.swift

down:
	$(BOREALIS) down $(ARGS)

clean:
	$(SWIFT) package clean
	$(MAKE) --no-print-directory -s -C Shim clean || true
	rm -rf out
