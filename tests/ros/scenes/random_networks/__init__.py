"""The parts of the scene `networks`: what is drawn, how it is set up, and how the record of a run is judged."""
