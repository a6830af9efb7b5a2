// Package xcron is a client for xcron, with typed jobs (see App) and workers. It needs Go 1.27 or newer, and no other module.
// docs/go-sdk.md shows how to use it.
package xcron
