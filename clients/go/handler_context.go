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

func (c *handlerContext) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.isObserved.Store(true)
	}
	return err
}

// Value detects context.Cause, which asks for the inner context, and in Go 1.20 calls no other method.
func (c *handlerContext) Value(key any) any {
	value := c.Context.Value(key)
	if value == any(c.Context) && c.Context.Err() != nil {
		c.isObserved.Store(true)
	}
	return value
}
