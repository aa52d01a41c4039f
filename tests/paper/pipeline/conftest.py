from quick_sampling import source_is_hashed_once, texts_are_embedded_once  # noqa: F401
