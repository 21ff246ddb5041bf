"""The build backend: hatchling, with its step that writes only the metadata.

hatchling hides that step from pip. pip then compiles everything while it reports "Preparing metadata", and finds a
conflict between dependencies only afterwards. Our build hooks do not change the metadata, so the step is safe."""
import os
from unittest.mock import patch

with patch.dict(os.environ):
    os.environ.pop("PIP_BUILD_TRACKER", None)
    from hatchling.build import *  # noqa: F403
