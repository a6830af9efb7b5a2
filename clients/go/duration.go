package xcron

import (
	"context"
	"time"
)

const forever = 100 * 365 * 24 * time.Hour

func sleep(ctx context.Context, backoff time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(backoff):
	}
}

func nextBackoff(backoff time.Duration) time.Duration {
	if backoff > time.Second {
		return 2 * time.Second
	}
	return 2 * backoff
}

func shortest(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longest(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}
