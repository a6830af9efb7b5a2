package xcron

func orDefault[T comparable](given, fallback T) T {
	var zero T
	if given == zero {
		return fallback
	}
	return given
}

func orZero[T any](options *T) (value T) {
	if options != nil {
		value = *options
	}
	return value
}
