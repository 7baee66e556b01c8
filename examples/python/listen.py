"""Consumes all events of Overdue, such as order.closed: prints and acknowledges each one. Ends after COUNT events, if a count is given.

    pip install pika
    OVERDUE_AMQP_URL=amqp://... python3 listen.py [COUNT]

The queue is durable, so it keeps the events that arrive while this program is stopped. Events are delivered at least once. Duplicates
have the same id.
"""
import json
import os
import sys

import pika

left = int(sys.argv[1]) if len(sys.argv) > 1 else -1
connection = pika.BlockingConnection(pika.URLParameters(os.environ["OVERDUE_AMQP_URL"]))
channel = connection.channel()
channel.queue_declare("example.python", durable=True, arguments={"x-queue-type": "quorum", "x-delivery-limit": 1_000_000_000})
channel.queue_bind("example.python", "overdue.events", "#")
channel.basic_qos(prefetch_count=100)
print("listening", flush=True)
for method, _properties, body in channel.consume("example.python"):
    event = json.loads(body)
    print(event["type"], event["subject"], flush=True)
    channel.basic_ack(method.delivery_tag)
    left -= 1
    if left == 0:
        break
else:
    sys.exit("the queue was deleted")
connection.close()
