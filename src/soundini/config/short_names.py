"""Short names of settings, for the flags of ``soundini edit`` and the keys of a batch."""

OF_MASK = {
    "mask_label": "region.label",
    "track": "region.track",
    "dilate": "region.dilate",
    "feather": "region.feather",
    "invert": "region.invert",
    "spread": "region.spread",
}
OF_EDIT = {
    "seed": "seed",
    "method": "method",
    "effect": "effect.name",
    "amount": "effect.amount",
    "strength": "guidance.strength",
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
    "audio": "output.audio",
    "stride": "window.stride",
    "device": "compute.device",
    "memory": "compute.memory",
}
