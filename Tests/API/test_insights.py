# SPDX-License-Identifier: Apache-2.0
"""Performance Insights and `borealis top` show sessions blocked on a row, with their wait event and statement."""

import concurrent.futures
import contextlib
import datetime
import json

import pytest

from conftest import PASSWORD
from harness.region import until
from test_cloudwatch import SAMPLED, datapoints, of
from test_clusters import ask, connect
from test_policies import statement, user  # noqa: F401
from test_resources import refused

ROW_WAITS = {"postgres": "Lock:transactionid", "maria": "Lock:Waiting for row lock"}
UPDATE, DIGEST = "UPDATE held SET note = 'quince' WHERE id = 1", "UPDATE held SET note = ? WHERE id = ?"


@contextlib.contextmanager
def waiting(api, cluster):
    """One session waits for a row that an idle one holds."""
    with contextlib.closing(connect(api, cluster)) as holder, concurrent.futures.ThreadPoolExecutor() as pool:
        cursor = holder.cursor()
        for sql in "CREATE TABLE held (id INT PRIMARY KEY, note TEXT)", "INSERT INTO held VALUES (1, '')", "BEGIN", UPDATE:
            cursor.execute(sql)

        def wait():
            with contextlib.closing(connect(api, cluster)) as waiter:
                if api.cluster(cluster)["Engine"] == "aurora-mysql":
                    waiter.cursor().execute("SET innodb_lock_wait_timeout = 600")
                waiter.cursor().execute(UPDATE)
        done = pool.submit(wait)
        try:
            yield
        finally:
            cursor.execute("ROLLBACK")
            done.result()
            cursor.execute("DROP TABLE held")


@contextlib.contextmanager
def insights(api, cluster, **more):
    """Provides the call arguments that select the writer and the last few minutes."""
    found = api.rds.modify_db_instance(DBInstanceIdentifier=f"{cluster}-1", EnablePerformanceInsights=True, **more)["DBInstance"]
    now, minutes = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(minutes=5)
    try:
        yield {"ServiceType": "RDS", "Identifier": found["DbiResourceId"], "StartTime": now - minutes, "EndTime": now + minutes}
    finally:
        api.rds.modify_db_instance(DBInstanceIdentifier=f"{cluster}-1", EnablePerformanceInsights=False)


def keys(pi, source, group, **more):
    return pi.describe_dimension_keys(**source, Metric="db.load.avg", GroupBy={"Group": group}, **more)


@pytest.mark.parametrize("engine", ROW_WAITS)
def test_a_session_that_waits_for_a_row(api, request, engine):
    cluster, pi = request.getfixturevalue(engine), api.client("pi")
    row = {"db.wait_event.name": ROW_WAITS[engine]}
    with insights(api, cluster) as source, waiting(api, cluster):
        def seconds():
            query = {"Metric": "db.load.avg", "GroupBy": {"Group": "db.user", "Dimensions": ["db.user.name"]}, "Filter": row}
            return pi.get_resource_metrics(**source, MetricQueries=[query], PeriodInSeconds=1)["MetricList"]
        until(
            "there are three samples", lambda: sum(point.get("Value", 0) for point in seconds()[0]["DataPoints"]) >= 3)
        whole, own = seconds()
        assert own["Key"] == {"Metric": "db.load.avg", "Dimensions": {"db.user.name": "app"}}
        assert own["DataPoints"] == whole["DataPoints"] and max(point.get("Value", 0) for point in own["DataPoints"]) == 1
        assert "Value" not in whole["DataPoints"][0], "nobody has looked then"

        found = keys(pi, source, "db.sql_tokenized", PartitionBy={"Group": "db.wait_event"})
        top = found["Keys"][0]
        assert top["Dimensions"]["db.sql_tokenized.statement"] == DIGEST and 0 < top["Partitions"][0] <= top["Total"] <= 1
        assert found["PartitionKeys"][0]["Dimensions"] == {**row, "db.wait_event.type": "Lock"}
        for group, name in ("db", "shop"), ("db.host", "127."):
            assert keys(pi, source, group, Filter=row)["Keys"][0]["Dimensions"][f"{group}.name"].startswith(name)
        sql = keys(pi, source, "db.sql", Filter=row)["Keys"][0]["Dimensions"]
        assert sql["db.sql.tokenized_id"] == top["Dimensions"]["db.sql_tokenized.id"]
        [detail] = pi.get_dimension_key_details(
            ServiceType="RDS", Identifier=source["Identifier"], Group="db.sql", GroupIdentifier=sql["db.sql.id"])["Dimensions"]
        assert (detail["Value"], detail["Status"]) == (UPDATE, "AVAILABLE")

        report = json.loads(api.region.command("top", "--cluster", cluster, "--seconds", 1, "--json").stdout)
        assert {"name": ROW_WAITS[engine], "load": 1} in report["waitEvents"] and report["statements"][0]["name"] == DIGEST
    refused(keys, "NotAuthorizedException", pi=pi, source=source, group="db")


def test_load_history_is_sealed_and_outlives_the_control_plane(api, postgres, user):  # noqa: F811
    pi, kms = api.client("pi"), api.client("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    with insights(api, postgres, PerformanceInsightsKMSKeyId=key, PerformanceInsightsRetentionPeriod=62) as source:
        found = api.instance(f"{postgres}-1")
        assert (found["PerformanceInsightsKMSKeyId"], found["PerformanceInsightsRetentionPeriod"]) == (key, 62)

        def statements():
            return [one["Dimensions"]["db.sql.statement"] for one in keys(pi, source, "db.sql")["Keys"]]
        with waiting(api, postgres):
            until("the statement is sampled", lambda: UPDATE in statements())
        api.kill_control_plane()
        assert UPDATE in statements()
        stranger = user(statement("Allow", "pi:*")).client("pi")
        assert "kms:Decrypt" in refused(keys, "NotAuthorizedException", pi=stranger, source=source, group="db")["Error"]["Message"]
        kms.disable_key(KeyId=key)
        assert "KMS key" in refused(statements, "NotAuthorizedException")["Error"]["Message"]
        kms.enable_key(KeyId=key)
        assert UPDATE in statements()


def test_invalid_requests_are_refused(api, postgres, user):  # noqa: F811
    pi, instance = api.client("pi"), {"DBInstanceIdentifier": f"{postgres}-1"}
    refused(api.rds.modify_db_instance, "InvalidParameterValue", **instance, EnablePerformanceInsights=True,
            PerformanceInsightsRetentionPeriod=30)
    refused(api.rds.modify_db_instance, "KMSKeyNotAccessibleFault", **instance, EnablePerformanceInsights=True,
            PerformanceInsightsKMSKeyId="alias/nobody")
    with insights(api, postgres) as source:
        usual = {**source, "Metric": "db.load.avg", "GroupBy": {"Group": "db"}}
        for wrong in (
                {"Metric": "os.memory.free.avg"}, {"GroupBy": {"Group": "weather"}}, {"Filter": {"db.mood": "x"}},
                {"PeriodInSeconds": 7}, {"EndTime": source["StartTime"]}, {"PeriodInSeconds": 1, "StartTime": 0}):
            refused(pi.describe_dimension_keys, "InvalidArgumentException", **{**usual, **wrong})
        arn = f"arn:aws:pi:*:*:metrics/rds/{source['Identifier']}"
        user(statement("Allow", "pi:*", arn)).client("pi").describe_dimension_keys(**usual)
        refused(user(statement("Allow", "pi:*", f"{arn}X")).client("pi").describe_dimension_keys, "NotAuthorizedException", **usual)
    assert "no instance nobody" in api.region.command("top", "--instance", "nobody", check=False).stderr


@pytest.mark.long
def test_load_is_a_metric_and_sampling_is_not_counted_as_a_client(api, postgres):
    watch, instance = api.client("cloudwatch"), of(f"{postgres}-1")
    with insights(api, postgres), waiting(api, postgres):
        until("DBLoadNonCPU is 1", lambda: any(p["Average"] == 1 for p in datapoints(watch, "DBLoadNonCPU", instance)), SAMPLED)
        assert datapoints(watch, "DatabaseConnections", instance)[-1]["Average"] == 2
    links = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'borealis'"
    until("the sampling connection is closed", lambda: ask(api, postgres, links) == 1)


@pytest.mark.parametrize("role", ["app", "stranger"])
def test_a_session_cannot_hide_behind_the_application_name_of_the_region(api, postgres, role):
    """`app` is the master user."""
    with contextlib.closing(connect(api, postgres)) as holder, concurrent.futures.ThreadPoolExecutor() as pool:
        holder.execute(f"CREATE ROLE stranger LOGIN PASSWORD $p${PASSWORD}$p$; SELECT pg_advisory_lock(1)")
        try:
            with contextlib.closing(connect(api, postgres, user=role, application_name="borealis")) as hidden:
                done = pool.submit(hidden.execute, "SELECT pg_advisory_xact_lock(1)")
                try:
                    until("it waits", lambda: holder.execute("SELECT FROM pg_locks WHERE NOT granted").rowcount)
                    top = api.region.command("top", "--cluster", postgres, "--seconds", 1, "--json")
                finally:
                    holder.execute("SELECT pg_advisory_unlock(1)")
                    done.result()
        finally:
            holder.execute("DROP ROLE stranger")
    assert {"name": "Lock:advisory", "load": 1} in json.loads(top.stdout)["waitEvents"]
