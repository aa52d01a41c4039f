"""Response curves, which map ``scene.amount`` to the strength at which an effect is drawn.

``scene.amount`` follows the loudness of the sound, from 0 to 1. Weather or darkness that followed it directly would pump with
every swing of the sound, and a burst would end as soon as its bang is over.
"""

from soundini.kit.scene import Moment, Scene

FULL_DARKNESS_AMOUNT = 0.75


def weather_amount(amount: float) -> float:
    """Compress an amount, so that weather does not come and go with every gust."""
    return amount**0.72 * min(1.0, 8 * amount)


def fast_rising_amount(amount: float) -> float:
    """Map an amount so that it is nearly full as soon as a sound begins, and changes little while the sound lasts."""
    return amount**0.4 * min(1.0, 8 * amount)


def darkness_amount(amount: float) -> float:
    """Map an amount so that it saturates early, which keeps a night dark while a loud sound wavers."""
    return min(1.0, amount / FULL_DARKNESS_AMOUNT)


def peak_amount(scene: Scene) -> float:
    """Return the largest amount since the last onset."""
    if scene.moment.amounts:
        return scene.moment.amounts[0]
    return min(1.0, scene.amount / max(scene.moment.decay, 0.01))


def recent_onsets(scene: Scene, seconds: float) -> list[Moment]:
    """Return a ``Moment`` for each onset of the last ``seconds``, oldest first. Its ``age`` is measured from that onset."""
    return [each for each in (*scene.moment.earlier, scene.moment) if each.age < seconds]
