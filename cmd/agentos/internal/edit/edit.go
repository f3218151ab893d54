// Package edit is the one way in which a command changes a stored object: flags change only what they
// name, an empty value removes a setting, and the write is conditional on what was read.
package edit

import (
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// attempts is how often Object reads an object that others keep changing.
const attempts = 5

// Conn is a connection to a node that remembers its last response.
type Conn interface {
	ETag() string
	With(client.Call) *client.Client
}

// Object reads an object through c, and calls write with it, or with nil if there is none. The client
// that write gets fails if the object has changed since. Object then starts again, so write must not
// consume any input.
func Object[T, R any](c Conn, read func() (*T, error), write func(*client.Client, *T) (*R, error)) (*R, error) {
	for attempt := 1; ; attempt++ {
		stored, err := read()
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}

		condition := client.Call{IfNoneMatch: "*"}
		if stored != nil {
			condition = client.Call{IfMatch: c.ETag()}
		}

		written, err := write(c.With(condition), stored)
		if !tenancy.IsChanged(err) || attempt == attempts {
			return written, err
		}
	}
}
