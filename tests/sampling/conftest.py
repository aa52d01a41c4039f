from quick_sampling import source_is_hashed_once, texts_are_embedded_once  # noqa: F401
from small_pack import clip_home, pack, tiny_pack  # noqa: F401
