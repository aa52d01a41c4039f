"""The method of the paper: the loop, the four losses, the step and the warp. ``README.md`` maps each equation to its code."""
