# SPDX-License-Identifier: Apache-2.0
"""SNS topics and their HTTP subscribers. See test_event_delivery.py for event contents and retries."""

import contextlib
import json
import socket
import urllib.error
import urllib.request

import pytest
from botocore.exceptions import ClientError

from conftest import ONCE
from harness.region import kill, until
from test_event_delivery import ACCOUNT, Receiver, change, group, receiver  # noqa: F401
from test_policies import statement, user  # noqa: F401


@pytest.fixture
def sns(api):
    return api.client("sns")


@pytest.fixture
def topic(api, sns):
    arn = sns.create_topic(Name=api.name("topic"))["TopicArn"]
    yield arn
    sns.delete_topic(TopicArn=arn)


def ask(sns, topic, receiver, address=None, **attributes):
    """Subscribes a receiver; gives the subscription's ARN and the message that asks it to confirm."""
    arn = sns.subscribe(
        TopicArn=topic, Protocol="http", Endpoint=address or receiver.address, Attributes=attributes,
        ReturnSubscriptionArn=True)["SubscriptionArn"]
    until("the confirmation request arrives", lambda: receiver.received, 30)
    return arn, receiver.received.pop()[3]


def subscribe(sns, topic, receiver, **more):
    arn, question = ask(sns, topic, receiver, **more)
    assert arn in urllib.request.urlopen(question["SubscribeURL"], timeout=30).read().decode()
    return arn


def texts(receiver):
    return [message["Message"] for status, _, _, message in list(receiver.received) if status == 200]


def test_a_topic_is_described_as_it_was_created(api, sns):
    name, tags = api.name("topic"), [{"Key": "Team", "Value": "web"}]
    arn = sns.create_topic(Name=name, Attributes={"DisplayName": "Shop"}, Tags=tags)["TopicArn"]
    assert arn == ACCOUNT + name == sns.create_topic(Name=name)["TopicArn"]
    assert {"TopicArn": arn} in sns.list_topics()["Topics"]
    with pytest.raises(sns.exceptions.InvalidParameterException, match="different attributes"):
        sns.create_topic(Name=name, Attributes={"DisplayName": "Other"})
    attributes = sns.get_topic_attributes(TopicArn=arn)["Attributes"]
    assert attributes["DisplayName"] == "Shop" and json.loads(attributes["Policy"])["Statement"][0]["Resource"] == arn
    sns.tag_resource(ResourceArn=arn, Tags=[{"Key": "Stage", "Value": "test"}])
    sns.untag_resource(ResourceArn=arn, TagKeys=["Team"])
    assert sns.list_tags_for_resource(ResourceArn=arn)["Tags"] == [{"Key": "Stage", "Value": "test"}]
    for _ in range(2):
        sns.delete_topic(TopicArn=arn)
    with pytest.raises(sns.exceptions.NotFoundException):
        sns.get_topic_attributes(TopicArn=arn)


def test_nothing_is_delivered_before_confirmation(sns, topic, receiver):
    arn, question = ask(sns, topic, receiver)
    assert (question["Type"], question["TopicArn"]) == ("SubscriptionConfirmation", topic)
    [listed] = sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"]
    assert listed["SubscriptionArn"] == "PendingConfirmation"
    with pytest.raises(urllib.error.HTTPError, match="400"):
        urllib.request.urlopen(question["SubscribeURL"].replace(question["Token"], "0" * 64), timeout=30)
    # Every other call requires a signature.
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(question["SubscribeURL"].replace("ConfirmSubscription", "DeleteTopic"), timeout=30)
    sns.publish(TopicArn=topic, Message="early")
    assert sns.confirm_subscription(TopicArn=topic, Token=question["Token"])["SubscriptionArn"] == arn
    assert sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]["PendingConfirmation"] == "false"
    sent = sns.publish(
        TopicArn=topic, Subject="Hello", Message="late", MessageAttributes={"n": {"DataType": "Number", "StringValue": "7"}})
    until("the message arrives", lambda: receiver.received, 30)
    [(_, _, headers, message)] = receiver.received
    assert (message["MessageId"], message["Subject"], message["Message"]) == (sent["MessageId"], "Hello", "late")
    assert message["MessageAttributes"] == {"n": {"Type": "Number", "Value": "7"}}
    assert headers["x-amz-sns-subscription-arn"] == arn


def test_an_unreachable_receiver_blocks_no_other_and_misses_nothing(api, sns, topic, receiver):
    with contextlib.closing(Receiver()) as away:
        subscribe(sns, topic, receiver)
        subscribe(sns, topic, away)
        away.answers = [503] * 1000
        for text in "abc":
            sns.publish(TopicArn=topic, Message=text)
        until("the first subscriber has every message", lambda: texts(receiver) == list("abc"), 30)
        old = api.region.process("control")
        kill(old)
        away.answers = []
        until("the control plane has restarted", lambda: api.region.process("control") not in (None, old), 60)
        until("the second subscriber has every message", lambda: texts(away) == list("abc"), 60)
        api.wait_answers()


@pytest.mark.long
def test_silent_receivers_do_not_starve_a_confirmed_one(api, sns, topic, receiver):
    subscribe(sns, topic, receiver)
    with socket.create_server(("127.0.0.1", 0), backlog=1000) as silent:
        address = f"http://127.0.0.1:{silent.getsockname()[1]}"
        others = [sns.create_topic(Name=api.name("topic"))["TopicArn"] for _ in range(20)]
        for other in others:
            for path in range(20):
                sns.subscribe(TopicArn=other, Protocol="http", Endpoint=f"{address}/{path}")
        for text in "abcde":
            sns.publish(TopicArn=topic, Message=text)
            until("the message arrives", lambda text=text: text in texts(receiver), 30)
        for other in others:
            sns.delete_topic(TopicArn=other)


def test_raw_messages_and_the_end_of_a_subscription(sns, topic, receiver):
    with contextlib.closing(Receiver()) as staying:
        arn = subscribe(sns, topic, receiver, RawMessageDelivery="true")
        subscribe(sns, topic, staying)
        sns.publish(TopicArn=topic, Message="as it is")
        until("the message arrives", lambda: receiver.received, 30)
        sns.unsubscribe(SubscriptionArn=arn)
        sns.publish(TopicArn=topic, Message="later")
        until("the remaining subscriber has both messages", lambda: len(texts(staying)) == 2, 30)
    assert [message for _, _, _, message in receiver.received] == ["as it is"]


def test_events_and_alarms_reach_subscribers(api, sns, topic, receiver, group):
    subscribe(sns, topic, receiver)
    name, watch = api.name("sub"), api.client("cloudwatch")
    made = api.rds.create_event_subscription(SubscriptionName=name, SnsTopicArn=topic, SourceType="db-parameter-group")
    assert made["EventSubscription"]["Status"] == "active"
    change(api, group, 6000)
    until("the event arrives", lambda: receiver.received, 30)
    watch.put_metric_alarm(
        AlarmName=name, Namespace="AWS/RDS", MetricName="CPUUtilization", Statistic="Average", Period=60, Threshold=1000,
        EvaluationPeriods=1, ComparisonOperator="GreaterThanThreshold", TreatMissingData="ignore", AlarmActions=[topic])
    watch.set_alarm_state(AlarmName=name, StateValue="ALARM", StateReason="a test")
    until("the alarm arrives", lambda: len(receiver.received) == 2, 30)
    event, alarm = receiver.taken()
    assert (event["Source ID"], alarm["NewStateReason"]) == (group, "a test")
    watch.delete_alarms(AlarmNames=[name])
    api.rds.delete_event_subscription(SubscriptionName=name)


def test_a_password_in_a_url_is_revealed_only_to_its_receiver(api, sns, topic, receiver):
    password = api.name("password")
    arn = subscribe(sns, topic, receiver, address=receiver.address.replace("//", f"//user:{password}@"))
    shown = sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]["Endpoint"]
    assert shown == receiver.address.replace("//", "//user:****@")
    sns.publish(TopicArn=topic, Message="x")
    until("the message arrives", lambda: receiver.received, 30)
    assert receiver.received[0][2]["authorization"].startswith("Basic ")

    def trail():
        return api.region.command("audit", "--resource", topic, "--json").stdout
    until("the calls are in the trail", lambda: all(call in trail() for call in ('"Subscribe"', "ConfirmSubscription")), 30)
    assert password not in trail()


def test_who_may_publish(sns, topic, user):
    named, allowed = user(statement("Allow", "sns:ListTopics")), user(statement("Allow", "sns:Publish", topic))

    def may(who):
        with contextlib.suppress(who.sns.exceptions.AuthorizationErrorException):
            return bool(who.sns.publish(TopicArn=topic, Message="x"))
        return False
    named.sns, allowed.sns = named.client("sns"), allowed.client("sns")
    assert (may(named), may(allowed)) == (False, True)
    statements = [
        statement(effect, "SNS:Publish", topic) | {"Principal": {"AWS": f"arn:aws:iam::123456789012:user/{who.name}"}}
        for effect, who in (("Allow", named), ("Deny", allowed))]
    sns.set_topic_attributes(TopicArn=topic, AttributeName="Policy", AttributeValue=json.dumps({"Statement": statements}))
    assert (may(named), may(allowed)) == (True, False)


@pytest.mark.parametrize("call, parameters, said", [
    ("create_topic", {"Name": "orders.fifo"}, "InvalidParameter.*Topic Name"),
    ("create_topic", {"Name": "x", "Attributes": {"KmsMasterKeyId": "alias/aws/sns"}}, "KmsMasterKeyId is not supported"),
    ("set_topic_attributes", {"TopicArn": None, "AttributeName": "Policy", "AttributeValue": "{}"}, "has no Statement"),
    ("subscribe", {"TopicArn": None, "Protocol": "email", "Endpoint": "ada@example.org"}, "must be http or https"),
    ("subscribe", {"TopicArn": None, "Protocol": "https", "Endpoint": "http://127.0.0.1/"}, "matches the specified protocol"),
    ("subscribe", {"TopicArn": None, "Protocol": "http", "Endpoint": "http://127.0.0.1/", "Attributes": {
        "FilterPolicy": '{"n": [7]}'}}, "FilterPolicy is not supported"),
    ("subscribe", {"TopicArn": None, "Protocol": "http", "Endpoint": "http://127.0.0.1:99999/"}, "must be a URL"),
    ("subscribe", {"TopicArn": ACCOUNT + "none", "Protocol": "http", "Endpoint": "http://127.0.0.1/"}, "NotFound"),
    ("unsubscribe", {"SubscriptionArn": "none"}, "NotFound"),
    ("publish", {"TopicArn": ACCOUNT + "none", "Message": "x"}, "NotFound"),
    ("publish", {"TopicArn": None, "Message": "x" * (256 * 1024 + 1)}, "too long"),
    ("publish", {"PhoneNumber": "+15555550100", "Message": "x"}, "PhoneNumber is not supported")])
def test_invalid_requests_are_refused(sns, topic, call, parameters, said):
    with pytest.raises(ClientError, match=said):
        getattr(sns, call)(**{name: value or topic for name, value in parameters.items()})


def test_the_queue_is_limited_by_its_size_as_stored(api, topic):
    """JSON needs six bytes for a control character."""
    sns = api.client("sns", ONCE)
    api.region.command("topic", "set", topic, "http://127.0.0.1:1/")
    with pytest.raises(ClientError, match="queue of undelivered messages is full"):
        for _ in range(12):
            sns.publish(TopicArn=topic, Message="\x01" * 262_000)
    api.region.command("topic", "remove", topic)

    def is_accepted():
        with contextlib.suppress(ClientError):
            return sns.publish(TopicArn=topic, Message="again")
    until("the queue has room", is_accepted, 60)


def test_a_long_response_is_a_success(sns, topic, receiver):
    subscribe(sns, topic, receiver)
    receiver.page = b"x" * 70_000
    for text in "ab":
        sns.publish(TopicArn=topic, Message=text)
    until("each arrives once", lambda: texts(receiver) == ["a", "b"], 30)
