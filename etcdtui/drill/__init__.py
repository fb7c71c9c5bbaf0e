"""Practice drills. Each one damages a lab, sets a goal, and evaluates how the user reached it."""
