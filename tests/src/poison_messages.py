"""Publishes poison messages with pika, which accepts bytes that the Rust client cannot send.

Usage: poison_messages.py AMQP_URL CASE [ARGUMENT...]

CASE names a function in CASES. Tests call this script through `World::publish_poison`.
"""

import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pika

NOT_UTF8 = b"\xff\xfe\x01"

# Reading headers that are nested this deeply overflows a thread's stack.
OVERFLOW_DEPTH = 2500

PERSISTENT = 2


def non_utf8_property(channel):
    publish(channel, b"unreadable", correlation_id=NOT_UTF8)


def non_utf8_routing_key(channel):
    publish(channel, b"x", exchange="overdue.delay", key=b"1s.\xff", type=b"\xff")


def nested_tables(channel, depth=OVERFLOW_DEPTH):
    publish(channel, b"no ID", headers=headers_of_nested_tables(depth))


def nested_lists(channel, depth=OVERFLOW_DEPTH):
    publish(channel, b"no ID", headers=headers_of_nested_lists(depth))


def unknown_orders(channel):
    orders = [{"id": f"unknown-{number}"} for number in range(256)]
    publish(channel, json.dumps({"v": 1, "orders": orders}))


def extreme_retry_headers(channel):
    headers = {"x-overdue-attempt": 1000, "x-overdue-until": 2**62}
    publish(channel, b"unknown", exchange="overdue.lanes", key="1s.payment", headers=headers)


def malformed_burst(channel):
    for _ in range(20):
        non_utf8_property(channel)

    for depth in (40, 1000, OVERFLOW_DEPTH):
        nested_tables(channel, depth)
        nested_lists(channel, depth)

    publish(channel, b"no ID", message_id=b"\xc3")
    publish(channel, b"842317", exchange="overdue.delay", key=b"30m.\xff\xfe", headers={"tenant": "shop-7"})


def malformed_timeout(channel, order_id):
    publish(channel, order_id, type=b"\xff", headers=headers_of_nested_tables(OVERFLOW_DEPTH))


CASES = [
    non_utf8_property,
    non_utf8_routing_key,
    nested_tables,
    nested_lists,
    unknown_orders,
    extreme_retry_headers,
    malformed_burst,
    malformed_timeout,
]


def publish(channel, body, exchange="overdue.due", key="30m.payment", **properties):
    channel.basic_publish(exchange, key, body, pika.BasicProperties(delivery_mode=PERSISTENT, **properties))


def headers_of_nested_tables(depth):
    value = "x"
    for _ in range(depth):
        value = {"n": value}
    return {"n": value}


def headers_of_nested_lists(depth):
    value = "x"
    for _ in range(depth):
        value = [value]
    return {"n": value}


def main(url, case_name, *arguments):
    cases_by_name = {case.__name__: case for case in CASES}

    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        # Without confirms, a busy broker may drop the last messages when the connection closes.
        channel.confirm_delivery()
        cases_by_name[case_name](channel, *arguments)


if __name__ == "__main__":
    # pika encodes headers recursively, so it needs a thread with a large stack.
    sys.setrecursionlimit(200_000)
    threading.stack_size(512 * 1024 * 1024)

    with ThreadPoolExecutor() as executor:
        executor.submit(main, *sys.argv[1:]).result()
