"""The records in a request's body."""

import json
from contextlib import suppress

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from standfast.errors import UserError
from standfast.relay import body
from standfast.relay.body import TooLarge, records

QUICK = settings(max_examples=100, derandomize=True, deadline=None, database=None)


@pytest.mark.parametrize(
    "value",
    [
        "12.50", "18446744073709551616", "9" * 5000, "-0", "1E+999", "false", "[]",
        '{ "p":12.50,\n"p" : "\\u00e9é\\ud800", "records": null}', "[" * 900 + "]" * 900,
    ],
    ids=lambda value: value[:20],
)  # fmt: skip
def test_json_reaches_the_record_as_the_client_wrote_it(value):
    one = f'{{"key": {value} , "value":{value}, "headers": {{"h": {value}}}}}'
    raw = value.encode()
    assert records(one.encode()) == [(raw, raw, None, [("h", raw)])]
    assert records(f'{{"records": [{one},{one}]}}'.encode()) == records(one.encode()) * 2


@pytest.mark.parametrize(
    ("text", "record"),
    [
        (r'{"key": "é\ud83d\ude00\n", "value": ""}', ("é😀\n".encode(), b"", None, [])),
        ('{"key":null,"value":null,"headers":null,"event_time":null}', (None, None, None, [])),
        ('{"key_base64": "/wA=", "value_base64": ""}', (b"\xff\0", b"", None, [])),
        ('\ufeff \r\n{"v\\u0061lue": 1, "headers": { }}\r\n', (None, b"1", None, [])),
        ('{"value": 1, "event_time": 1714521600000}', (None, b"1", 1714521600000, [])),
        ('{"value": 1, "event_time": "2024-05-01T02:00+02:00"}', (None, b"1", 1714521600000, [])),
        (
            '{"value": 1, "headers": {"a": "x", "b": null}, "headers_base64": {"c": "/w=="}}',
            (None, b"1", None, [("a", b"x"), ("b", None), ("c", b"\xff")]),
        ),
    ],
)
def test_text_bytes_null_headers_and_times(text, record):
    assert records(text.encode()) == [record]


@pytest.mark.parametrize(
    ("record", "place", "words"),
    [
        ('{"value": NaN}', ".value", "NaN is not JSON"),
        ('{"value": {"a": [-Infinity]}}', ".value", "-Infinity is not JSON"),
        ('{"value": 1, "key": "a", "k\\u0065y": "b"}', ".key", "twice"),
        ('{"value": 1, "value_base64": ""}', ".value_base64", "not both"),
        ('{"value": 1, "partition": 2}', ".partition", "unknown field"),
        ('{"key": "a"}', ".value", "missing"),
        ('{"value": 1, "key": "\\udc00"}', ".key", "lone surrogate"),
        ('{"value": ' + "[" * 200_000 + "}", ".value", "nested too deeply"),
        ('{"value": "a\nb"}', ".value", "not valid JSON"),
        ('{"value": 012}', "", "expected } or a comma"),
        ('{"value": 1,}', "", "expected } or a comma"),
        ('{"value": 1]', "", "expected } or a comma"),
        ('"text"', "", 'expected {"name": ...}'),
        ('{"value_base64": "a-b_"}', ".value_base64", "not base64"),
        ('{"value_base64": "é"}', ".value_base64", "not base64"),
        ('{"value_base64": 1234}', ".value_base64", "not base64"),
        ('{"value": 1, "headers": [["a", "b"]]}', ".headers", 'expected {"name": ...}'),
        ('{"value": 1, "headers": {"a": 1, "a": 2}}', ".headers.a", "twice"),
        ('{"value": 1, "headers": {"Standfast-Feed": "x"}}', ".headers.Standfast-Feed", "own"),
        ('{"value": 1, "headers": {"a\\u0000": "x"}}', ".headers.a\0", "printable"),
        ('{"value": 1, "headers": {"\\ud800": "x"}}', ".headers.\ud800", "printable"),
        ('{"value": 1, "event_time": 1714521600}', ".event_time", "seconds"),
        ('{"value": 1, "event_time": 1714521600000000}', ".event_time", "milliseconds"),
        ('{"value": 1, "event_time": true}', ".event_time", "ISO 8601"),
    ],
    ids=lambda given: ascii(given[:40]),
)
def test_a_bad_record_is_refused_with_its_place(record, place, words):
    with pytest.raises(UserError) as refused:
        records(f'{{"records": [{{"value": 0}}, {record}]}}'.encode())
    assert refused.value.place == f"records[1]{place}"
    assert words in refused.value.what


@pytest.mark.parametrize(
    ("content", "place"),
    [
        (b"", "body"),
        (b"{}", "value"),
        (b'[{"value": 1}]', "body"),
        (b'{"value": 1}\n{"value": 2}', "body"),
        (b'{"value": "\xe9"}', "body"),
        ('{"value": 1}'.encode("utf-16"), "body"),
        (b'{"records": []}', "records"),
        (b'{"records": [{"value": 1}', "records"),
        (b'{"records": [{"value": 1}], "records": [{"value": 2}]}', "records"),
        (b'{"records": [{"value": 1}], "key": "a"}', "key"),
        (b'{"value": 1, "records": [{"value": 1}]}', "records"),
    ],
)
def test_a_bad_envelope_is_refused(content, place):
    with pytest.raises(UserError) as refused:
        records(content)
    assert refused.value.place == place


@pytest.mark.parametrize(
    "request_of",
    [
        lambda over: {"records": [{"value": 1}] * (body.MAX_RECORDS + over)},
        lambda over: {"value": 1, "headers": dict.fromkeys(range(body.MAX_HEADERS + over))},
        lambda over: {
            "key": "é", "headers": {"h": "v"}, "value": "x" * (body.MAX_RECORD_BYTES - 4 + over),
        },
    ],
)  # fmt: skip
def test_each_limit_is_exact(request_of):
    assert records(json.dumps(request_of(0)).encode())
    with pytest.raises(TooLarge):
        records(json.dumps(request_of(1)).encode())


VALID = '{"records": [{"key": "a", "value": {"p": [1.50]}, "headers": {"h": null}}, {"value": 2}]}'


@QUICK
@given(st.integers(0, len(VALID)), st.integers(0, 3), st.text('{}[]",:\\ 1n', max_size=2))
def test_an_edited_body_is_refused_or_read_as_a_json_parser_reads_it(at, cut, put):
    text = VALID[:at] + put + VALID[at + cut :]
    with suppress(UserError):
        found = records(text.encode())
        wanted = [record["value"] for record in json.loads(text)["records"]]
        for record, value in zip(found, wanted, strict=True):
            assert value == (record[1].decode() if type(value) is str else json.loads(record[1]))


def outcome(text):
    try:
        return records(text.encode())
    except UserError as error:
        return type(error), str(error)


def test_a_usual_record_is_read_or_refused_as_any_other(monkeypatch):
    usual = [
        '{"key": "é", "value": {"p": [1.50]}, "event_time": 1714521600000}',
        '{"value":"a\\n","event_time":"2024-05-01T00:00Z"}',
    ]
    puts = ["", *'{}[]",:\\ \n01-.', "null", "NaN", "\\ud800", "\\u0041", '"key": "k",', "[" * 5000]
    edited = [
        one[:at] + put + one[at + cut :]
        for one in usual for at in range(len(one) + 1) for cut in (0, 1, 3) for put in puts
    ]  # fmt: skip
    edited += ['{"value": null}', '{"value": NaN}', '{"value": 1, "event_time": 1714521600}']
    edited += [f'{{"key": "é", "value": "{"x" * (body.MAX_RECORD_BYTES - n)}"}}' for n in (1, 2)]
    edited += [",".join(['{"value": 1}'] * (body.MAX_RECORDS + 1))]
    texts = [f'{{"records": [{one}, {{"value": 2}}]}}' for one in edited]
    quick = list(map(outcome, texts))
    monkeypatch.setattr(body._Reader, "_usual", lambda *_: None)
    assert [text for text, found in zip(texts, quick, strict=True) if outcome(text) != found] == []


def test_of_a_usual_batch_only_the_last_record_is_read_field_by_field(monkeypatch):
    read, places = body._Reader._record, []
    monkeypatch.setattr(body._Reader, "_record", lambda *of: places.append(of[1]) or read(*of))
    batch = [{"key": "k", "value": {}}, {"value": "v", "event_time": 1714521600000}] * 5
    assert len(records(json.dumps({"records": batch}, indent=1).encode())) == 10
    assert places == ["records[9]."]
