package xcron

import (
	"context"
	"sync/atomic"
)

// handlerContext records whether a handler can know of its cancellation. Only such a handler may have returned before finishing
// its work. The worker itself reads the inner context.
type handlerContext struct {
	context.Context
	isObserved atomic.Bool
}

// Done counts even before the cancellation, because a receive from the channel cannot be detected.
func (c *handlerContext) Done() <-chan struct{} {
	c.isObserved.Store(true)
	return c.Context.Done()
}

// Err also detects context.Cause, which calls it first.
func (c *handlerContext) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.isObserved.Store(true)
	}
	return err
}
