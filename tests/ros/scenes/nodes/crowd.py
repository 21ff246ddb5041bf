"""Many usual nodes in one process, for scenes/discovery.py."""
from typing import Any

from support import ros
from support.ros import Int32

from . import hear, tell


def stand(host: str, other: str, numbers: list[int]) -> None:
    """Each node has its parameter services, publishes a latched topic, and reads that of its twin on the other host.
    Answers "heard" with the twins that it has heard, and "graph" with how much it sees of the other host."""
    inboxes: list[tuple[Any, ros.Inbox]] = []
    for number in numbers:
        make = ros.make_node if inboxes else ros.start
        node = make(f"node_{number}", namespace=f"/{host}", start_parameter_services=True)
        ros.publisher(Int32, f"topic_{number}", ros.latched(), node).publish(Int32(data=number))
        inboxes.append((node, ros.Inbox(Int32, f"/{other}/topic_{number}", ros.latched(5), node=node)))
    tell("up")
    heard: list[int] = []
    while word := hear():
        if word == "heard":
            heard += [number for _, inbox in inboxes for number in inbox.take_all()]
            tell(heard)
            continue
        services = [name for name, _ in node.get_service_names_and_types() if name.startswith(f"/{other}/")]
        tell({"nodes": sum(namespace == f"/{other}" for _, namespace in node.get_node_names_and_namespaces()),
              "services": sum(name.endswith("/get_parameters") for name in services)})
