"""Writes and reads records with the serializers of Confluent's Python client.

The argument is the registry's URL. Each line of the input is a request, with tabs between its parts:
format, "write" or "read", subject name strategy, topic, schema, type, and the record as JSON or hex.
A schema is Avro's text, or a FileDescriptorSet in hex.
"""

import json
import sys

from confluent_kafka import schema_registry
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

client = schema_registry.SchemaRegistryClient({"url": sys.argv[1]})


def avro(verb, conf, context, schema, name, record):
    if verb == "write":
        return AvroSerializer(client, schema, conf=conf)(json.loads(record), context).hex()
    return json.dumps(AvroDeserializer(client, schema, conf=conf)(bytes.fromhex(record), context))


def protobuf(verb, conf, context, schema, name, record):
    files = descriptor_pb2.FileDescriptorSet.FromString(bytes.fromhex(schema)).file
    top, _, nested = name.partition("/")
    kind = message_factory.GetMessages(files)[top]
    if nested:
        kind = message_factory.GetMessageClass(kind.DESCRIPTOR.nested_types_by_name[nested])
    if verb == "write":
        return ProtobufSerializer(kind, client, conf)(json_format.Parse(record, kind()), context).hex()
    message = ProtobufDeserializer(kind, conf)(bytes.fromhex(record), context)
    return json.dumps(json_format.MessageToDict(message))


for line in sys.stdin:
    form, verb, strategy, topic, *rest = line.rstrip("\n").split("\t")
    conf = {"subject.name.strategy": getattr(schema_registry, strategy + "_subject_name_strategy")}
    handle = {"avro": avro, "protobuf": protobuf}[form]
    print("ok\t" + handle(verb, conf, SerializationContext(topic, MessageField.VALUE), *rest), flush=True)
