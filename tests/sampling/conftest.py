from small_pack import clip_home, pack, tiny_pack  # noqa: F401
