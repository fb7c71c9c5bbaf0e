import sys

from tests.simulation.agreement.command_line import main
from tests.simulation.workers import speed_up_process

if __name__ == "__main__":
    speed_up_process()
    sys.exit(main())
