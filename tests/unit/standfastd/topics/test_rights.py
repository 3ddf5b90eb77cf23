"""ACLs are asked for again while the brokers are slow, and not after a refusal."""

import time

import pytest
from confluent_kafka import KafkaError, KafkaException

from standfast.errors import Failure
from standfastd.servers.grants import Grant
from standfastd.topics import rights
from standfastd.topics.plan import Desired

GRANT = Grant("User:CN=feed", "topic", "trades", "write")


def given(monkeypatch, first_answer, seconds):
    """The ACLs of a cluster whose first answer is that error."""
    there, errors = [], [KafkaException(KafkaError(first_answer))]

    def give(admin, grants, patience):
        if errors:
            raise errors.pop()
        there.extend(grants)

    monkeypatch.setattr(rights.grants, "give", give)
    monkeypatch.setattr(rights, "_there", lambda admin, desired: (there, []))
    rights.give(None, Desired((), (1,), (), (GRANT,)), time.monotonic() + seconds)
    return there


@pytest.mark.parametrize("code", [KafkaError._TIMED_OUT, KafkaError._TRANSPORT])
def test_a_request_that_got_no_answer_is_repeated(monkeypatch, code):
    assert given(monkeypatch, code, 60) == [GRANT]


@pytest.mark.parametrize(
    ("code", "seconds"), [(KafkaError.CLUSTER_AUTHORIZATION_FAILED, 60), (KafkaError._TIMED_OUT, 0)]
)
def test_a_refusal_or_the_deadline_ends_it(monkeypatch, code, seconds):
    with pytest.raises(Failure, match="cannot create its ACLs"):
        given(monkeypatch, code, seconds)
