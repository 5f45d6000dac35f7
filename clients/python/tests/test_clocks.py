"""The client keeps real time while a test freezes or moves the clock."""

import pytest

FROZEN = """
import sys, freezegun, time_machine
if sys.argv[3] == "import first":
    import lockstep
def see_a_renewal():
    with client.lock("frozen", ttl=60, margin=54) as hold:
        before = hold.expires_in
        while 0 < before <= 60 and before > (before := hold.expires_in):
            hold.signal.wait(0.05)
        print(54 < before <= 60)
if sys.argv[2] == "freezegun":
    freezer = freezegun.freeze_time("2024-01-01")
else:
    freezer = time_machine.travel(0, tick=False)
with freezer as clock:
    import datetime, lockstep
    client = lockstep.connect(sys.argv[1], timeout=60)
    with client.lock("moved", ttl=600):
        clock.move_to(datetime.datetime(2040, 1, 1, tzinfo=datetime.UTC))
        print(client.lock("moved").acquire(timeout=0.05))
    see_a_renewal()
see_a_renewal()
"""


@pytest.mark.parametrize(
    ("library", "order"),
    [
        ("freezegun", "import first"),
        ("freezegun", "freeze first"),
        ("time-machine", "import first"),
    ],
)
def test_holds_are_renewed_during_and_after_a_frozen_test(run, library, order):
    assert run(FROZEN, library, order) == ["None", "True", "True"]
