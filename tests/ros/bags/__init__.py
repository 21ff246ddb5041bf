"""Generated bags, and the judge of what `shoal` does with them. It runs in the environment of `readers.py`."""
