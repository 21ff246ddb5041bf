"""Runs the nodes of a plan with rclpy. Each node records when it publishes and takes."""
import collections
import functools
import os
import random
import string
import threading
import time
from collections.abc import Callable
from typing import Any

import rclpy
import rclpy.lifecycle
from rclpy.action import ActionClient, ActionServer
from rclpy.duration import Duration
from rclpy.event_handler import PublisherEventCallbacks, SubscriptionEventCallbacks
from std_srvs.srv import Trigger
from support import ros
from support.process import Me
from test_msgs.action import Fibonacci

from . import tf
from .plan import Node, Output
from .receipts import ReceiptWriter
from .times import TimedGroup, Times

#: The times by the node, the kind of event, and the topic or service. The kinds are "publisher", "subscription",
#: "request" and "response".
Record = dict[tuple[str, str, str], Times]

#: The transitions by which a lifecycle node gets to its state.
TRANSITIONS = {"is unconfigured": [], "is active": ["configure", "activate"],
               "is deactivated": ["configure", "activate", "deactivate"], "hangs in its activation": ["configure"]}


def new_record(nodes: list[Node]) -> Record:
    record: Record = {}
    for node in nodes:
        keys = [("publisher", end.topic) for end in node.outputs]
        keys += [("subscription", end.topic) for end in node.inputs]
        keys += [(kind, name) for name in node.calls for kind in ("request", "response")]
        record |= {(f"/{node.name}", kind, name): Times() for kind, name in keys}
    return record


def name_of_this_start(plan: Node) -> str:
    letters = "".join(random.SystemRandom().choices(string.ascii_letters + string.digits, k=16))
    return plan.name + {"": "", "its PID": f"_{os.getpid()}", "random letters": f"_{letters}"}[plan.suffix]


class MissingDevice(rclpy.lifecycle.ManagedEntity):
    def on_activate(self, _: object) -> None:
        threading.Event().wait()


class RunningNode:
    def __init__(self, plan: Node, record: Record) -> None:
        self.plan = plan
        self.record = record
        self.receipts = ReceiptWriter(plan.name)
        self.ticks: collections.Counter[str] = collections.Counter()
        self.stamps: dict[str, int] = {}
        create = rclpy.lifecycle.LifecycleNode if plan.life in TRANSITIONS else rclpy.node.Node
        self.node = create(name_of_this_start(plan), start_parameter_services=not plan.is_lean)
        for transition in TRANSITIONS.get(plan.life, []):
            getattr(self.node, f"trigger_{transition}")()
        self.publishers = {output.topic: self.create_publisher(output) for output in plan.outputs}
        events = SubscriptionEventCallbacks(use_default_callbacks=not plan.is_lean)
        for end in plan.inputs:
            self.node.create_subscription(end.kind, end.topic, functools.partial(self.take, end.topic),
                                          ros.latched() if end.is_latched else end.depth,
                                          callback_group=TimedGroup(self.times("subscription", end.topic)),
                                          event_callbacks=events, raw=end.kind is tf.TF)
        for name in plan.services:
            self.node.create_service(Trigger, name, functools.partial(self.answer, name))
        # By default, each status message would list the goals of 15 minutes.
        self.servers = [
            ActionServer(self.node, Fibonacci, name, functools.partial(self.execute, name), result_timeout=1)
            for name in plan.actions]
        self.action_clients = {name: ActionClient(self.node, Fibonacci, name) for name in plan.goals}
        # No executor spins a second node.
        self.caller = rclpy.node.Node(f"{plan.name}_calls") if plan.life == "takes no response" else self.node
        self.clients = {name: self.caller.create_client(Trigger, name) for name in plan.calls}

    def times(self, kind: str, name: str) -> Times:
        return self.record[f"/{self.plan.name}", kind, name]

    def create_publisher(self, output: Output) -> Any:
        profile = ros.qos(latched=output.is_latched, reliable=output.is_reliable)
        events = PublisherEventCallbacks(use_default_callbacks=not self.plan.is_lean)
        return self.node.create_publisher(output.kind, output.topic, profile, event_callbacks=events)

    def start_timers(self) -> None:
        work = self.publish_for_ever if self.plan.life == "loops" else self.publish
        for output in self.plan.outputs:
            self.repeat(output.hertz, work, output.topic)
            if output.is_latched:
                self.publish(output.topic)
        for name, hertz in self.plan.calls.items():
            self.repeat(hertz, self.call, name)
        for name, hertz in self.plan.goals.items():
            self.repeat(hertz, self.send_goal, name)

    def repeat(self, hertz: float, work: Callable[[str], None], name: str) -> None:
        if not hertz:
            return
        due = time.monotonic() + 1 / hertz

        def tick() -> None:
            nonlocal due
            self.receipts.add_delay(time.monotonic() - due)
            due = time.monotonic() + 1 / hertz
            work(name)
        self.node.create_timer(1 / hertz, tick)

    def execute(self, name: str, goal: Any) -> Fibonacci.Result:
        self.receipts.add(name, "goal")
        time.sleep(self.plan.service_seconds)
        goal.succeed()
        return Fibonacci.Result()

    def send_goal(self, name: str) -> None:
        response = self.action_clients[name].send_goal_async(Fibonacci.Goal())
        response.add_done_callback(lambda _: self.receipts.add(name, "acceptance"))

    def answer(self, name: str, _: Trigger.Request, response: Trigger.Response) -> Trigger.Response:
        self.receipts.add(name, "request")
        time.sleep(self.plan.service_seconds)
        return response

    def call(self, name: str) -> None:
        is_pending = self.times("response", name).position < self.times("request", name).position
        if is_pending and self.plan.waits_for_responses:
            return
        with self.times("request", name).event():
            response = self.clients[name].call_async(Trigger.Request())
        response.add_done_callback(lambda _: self.times("response", name).end())
        response.add_done_callback(lambda _: self.receipts.add(name, "response"))

    def output(self, topic: str) -> Output:
        return next(output for output in self.plan.outputs if output.topic == topic)

    def publish(self, topic: str) -> None:
        output, times = self.output(topic), self.times("publisher", topic)
        if times.position >= output.limit:
            return
        self.ticks[topic] += 1
        if not output.is_frozen or topic not in self.stamps:
            self.stamps[topic] = time.time_ns() - round((output.stamp_age or 0) * 1e9)
        if output.kind is not tf.TF:
            message = output.kind()
        elif output.grandchild and self.ticks[topic] % 2:
            message = tf.transform(output.child, output.grandchild)
        elif times.position < output.child_limit:
            message = tf.transform(output.frame, output.child, self.stamps[topic])
        else:
            return
        if hasattr(message, "header"):
            message.header.frame_id = output.frame
        if hasattr(message, "header") and output.stamp_age is not None:
            message.header.stamp = (self.node.get_clock().now() - Duration(seconds=output.stamp_age)).to_msg()
        with times.event():
            for _ in range(output.copies):
                self.publishers[topic].publish(message)

    def publish_for_ever(self, topic: str) -> None:
        while True:
            self.publish(topic)
            time.sleep(1 / self.output(topic).hertz)

    def take(self, topic: str, message: Any, info: dict[str, Any]) -> None:
        self.times("subscription", topic).end()
        end = next(end for end in self.plan.inputs if end.topic == topic)
        self.receipts.add_message(topic, message, end.is_latched)
        if not end.is_latched and end.depth > 1:
            self.receipts.add_delay(time.time() - info["source_timestamp"] / 1e9)
        if end.seconds:
            time.sleep(end.seconds)
        if end.forwards_to:
            self.publish(end.forwards_to)

    def spin(self, me: Me) -> None:
        """Returns when the plan says so. The test may send a new plan with the same endpoints."""
        def adopt_new_plan() -> None:
            self.plan = me.hear()
            if self.plan.life == "is deactivated":
                self.node.trigger_deactivate()
            executor.wake()
        executor = rclpy.get_global_executor()
        executor.add_node(self.node)
        threading.Thread(target=adopt_new_plan, daemon=True).start()
        while self.plan.life not in ("never spins", "shuts down"):
            executor.spin_once()


def run(me: Me, plan: Node, record: Record, variables: dict[str, str]) -> None:
    """Creates the endpoints, and begins to work when the test says so."""
    os.environ.update(variables)
    if plan.is_in_other_domain:
        os.environ["ROS_DOMAIN_ID"] = "177"
    tf.rename_type()
    rclpy.init()
    running = RunningNode(plan, record)
    me.tell("up")
    me.hear()
    running.start_timers()
    if plan.life == "runs once":
        running.publish(plan.outputs[0].topic)
        running.node.destroy_node()
        return
    if plan.life == "hangs in its activation":
        running.node.add_managed_entity(MissingDevice())
        threading.Thread(target=running.node.trigger_activate, daemon=True).start()
    running.spin(me)
    if running.plan.life == "shuts down":
        rclpy.shutdown()
    threading.Event().wait()


def keep_a_core_busy(_: Me) -> None:
    while True:
        pass
