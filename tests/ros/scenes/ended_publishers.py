"""More publishers end than a small /dev/shm keeps. The container test meets this only by chance."""
from support.case import case

from .network import Host
from .stage import Stage


@case("ended-publishers", cores=1)
def ended_publishers(stage: Stage) -> None:
    """A subscription counts exactly the messages that it has missed, also if it has read from dropped publishers."""
    # This size has room for 100 ended publishers.
    host = Host("robot", foreign=False, shm_size="16m")
    stage.hosts.append(host)
    missed, lost = stage.node(host, "ended.miss_messages", 40, 200).expect()
    stage.check(missed > 40, f"only {missed} messages were dropped")
    stage.check(lost >= missed, f"the subscription has missed {missed} messages, but counts only {lost} as lost")
    stage.check(lost <= missed, f"the subscription counts {lost - missed} more messages as lost than it has missed")
    stage.note(f"{missed} messages missed, {lost} counted as lost")
