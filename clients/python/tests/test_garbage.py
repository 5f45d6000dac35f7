"""The cycle collector stops all threads, so locks must not give it work."""

CYCLES = """
import gc, sys, lockstep
from lockstep._tenure import Tenure
gc.set_debug(gc.DEBUG_SAVEALL)
with lockstep.connect(sys.argv[1], timeout=60) as client:
    for _ in range(10):
        with client.lock("garbage"):
            pass
        client.lock("garbage").acquire().release()
gc.collect()
print(sum(isinstance(each, Tenure) for each in gc.garbage))
"""


def test_a_released_lock_leaves_no_reference_cycle(run):
    assert run(CYCLES) == ["0"]
