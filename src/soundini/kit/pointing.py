"""The place that the user has chosen for an effect."""

from soundini.kit.scene import Scene


def pointed(scene: Scene) -> tuple[float, float, float] | None:
    """Return the row and column of the user's point in pixels, and by which factor the scene has grown there since then.

    It is None if the user has chosen no point, or a region or a thing.
    """
    point = scene.shot_layout and scene.shot_layout.pointed
    if not point or scene.has_region or scene.thing:
        return None
    row, column, scale = point
    return row * scene.size[0], column * scene.size[0], scale
