"""How fast the demo and the drills run. Every check and timeout is the same as on a real cluster."""

from etcdtui.procedures.engine.session import Intervals

# The lab's rollouts take seconds, so a pause that suits a real one would be most of a step.
DEMO_INTERVALS = Intervals(job_poll_interval=0.2, goal_poll_interval=0.3, max_goal_poll_interval=0.6)
