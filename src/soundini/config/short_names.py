"""Map each option of ``soundini edit``, and each key of a batch, to the dotted name of its setting.

``MASK_OPTIONS`` has the options that shape the region, and ``EDIT_OPTIONS`` all others.
"""

MASK_OPTIONS = {
    "mask_label": "region.label",
    "track": "region.track",
    "dilate": "region.dilate",
    "feather": "region.feather",
    "invert": "region.invert",
    "spread": "region.spread",
    "mattes": "mattes",
}
EDIT_OPTIONS = {
    "seed": "seed",
    "method": "method",
    "effect": "effect.name",
    "amount": "effect.amount",
    "place": "effect.place",
    "size": "effect.settings.size",
    "during": "sound.during",
    "transition": "sound.transition",
    "times": "sound.times",
    "strength": "sampling.start",
    "text": "guidance.text",
    "text_weight": "guidance.lambda_text",
    "noise": "sampling.noise",
    "heard_as": "sound.heard_as",
    "sound_track": "sound.track",
    "offset": "sound.offset",
    "sound_at": "sound.at",
    "loudest_at": "sound.loudest_at",
    "sound_from": "sound.begin",
    "sound_to": "sound.end",
    "envelope": "sound.envelope",
    "band": "sound.band",
    "gain": "sound.gain",
    "volume": "sound.volume",
    "audio": "output.audio",
    "stride": "window.stride",
    "device": "compute.device",
    "memory": "compute.memory",
}
