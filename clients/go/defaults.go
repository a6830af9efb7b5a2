package xcron

func orZero[T any](options *T) (value T) {
	if options != nil {
		value = *options
	}
	return value
}
