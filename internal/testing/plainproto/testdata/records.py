"""Writes the records of the tests with Python's Protobuf library.

    pip install protobuf
    python3 records.py > records.json

The messages are well-known types, so neither language needs generated code.
"""
import base64
import json

from google import protobuf
from google.protobuf.struct_pb2 import Struct
from google.protobuf.type_pb2 import EnumValue, Field


def encode(*parts):
    """Concatenated messages are a valid encoding of their merge."""
    return base64.b64encode(b"".join(p.SerializeToString() for p in parts)).decode()


def labels(**entries):
    message = Struct()
    message.update(entries)
    return message


def record(key, value):
    return {"Key": key, "Value": value}


ann = encode(EnumValue(name="ann", number=1))
newer = encode(EnumValue(name="ann", number=1), Field(packed=True))  # EnumValue has no field 8
bo = encode(EnumValue(name="bö", number=-2))
bo_reversed = encode(EnumValue(number=-2), EnumValue(name="bö"))
gone = encode(EnumValue(name="gone"))
empty = encode(EnumValue())

print(json.dumps({
    "Library": protobuf.__version__,
    "Rows": [
        record(ann, encode(labels(city="Oslo", floor=3))),
        record(newer, encode(labels(city="Rome"))),
        record(bo_reversed, encode(labels(city="Bern"))),
        record(empty, encode(labels())),
        record(gone, encode(labels(city="Troy"))),
        record(gone, None),
    ],
    "Events": [record(key, encode(labels(n=n))) for n, key in enumerate([ann, newer, bo, bo_reversed, empty, gone, None])],
    "EqualMaps": [encode(labels(a=1, b=2, c=3)), encode(labels(c=3), labels(b=2), labels(a=1))],
}, indent=1))
