//go:build go1.20

package xcron

import "context"

var withCancelCause = context.WithCancelCause
