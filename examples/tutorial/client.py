import json, os, sys, time
from datetime import datetime, timedelta, timezone
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic

config = {"bootstrap.servers": os.environ["KOLK_BROKERS"]}
producer = Producer(config | {"enable.idempotence": True})
cities = {"dock": "Delft", "mill": "Delft", "park": "Gouda"}

if sys.argv[1] == "shops":
    admin = AdminClient(config)
    month = str(30 * 24 * 60 * 60 * 1000)
    topics = [NewTopic("orders", 4, config={"retention.ms": month}),
              NewTopic("shops", 4, config={"cleanup.policy": "compact", "min.compaction.lag.ms": month}),
              NewTopic("counts", 4, config={"retention.ms": "-1"}),
              NewTopic("hourly", 4, config={"retention.ms": "-1"})]
    for created in admin.create_topics(topics).values():
        created.result()
    for shop, city in cities.items():
        producer.produce("shops", key=shop, value=json.dumps({"city": city, "since": "2026-01-01T00:00:00Z"}))
    producer.flush()

if sys.argv[1] == "orders":  # one for each shop and minute, from 9:00 to 12:09
    for minute in range(190):
        at = datetime(2026, 3, 1, 9, tzinfo=timezone.utc) + timedelta(minutes=minute)
        for shop in cities:
            order = {"shop": shop, "cents": 100, "at": at.isoformat()}
            producer.produce("orders", key=f"{shop}-{minute}", value=json.dumps(order))
        producer.flush()
        time.sleep(0.05)

if sys.argv[1] == "hourly":
    consumer = Consumer(config | {"group.id": "report", "auto.offset.reset": "earliest",
                                  "enable.auto.commit": False, "isolation.level": "read_committed"})
    consumer.subscribe(["hourly"])
    for record in consumer.consume(6, timeout=120):
        key = json.loads(record.key())
        print(key["start"], key["key"], record.value().decode())
    consumer.close()
