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

func nextBackoff(backoff time.Duration) time.Duration { return min(2*backoff, 2*time.Second) }
