"""The user manual: one Markdown page per topic, and the code that looks them up."""
