package leader

import (
	"errors"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// Outcome says what became of the items of a Batch. It can be part of a command's result.
type Outcome struct {
	// Tried is how many items were tried, from the first on. The command had no room for the rest.
	Tried int `json:"tried,omitempty"`
	// Errors has the error of each item that failed, by position.
	Errors map[int]string `json:"errors,omitempty"`
}

// headroom is how many bytes a batch of several items leaves for the rest of its command,
// however much the command has written before the batch.
const headroom = 16 << 10

// Batch calls do for the items 0 to n-1 within a command. The writes of an item that fails are
// undone, and the batch goes on. It ends at an item that doesn't fit into the command any more;
// only one that doesn't fit into an empty batch has failed.
func Batch(tx storage.Tx, n int, do func(i int) error) (out Outcome) {
	room := func() int { return storage.MaxCommandBytes }
	if g, ok := tx.(*storage.Group); ok {
		room = g.Room
	}

	for before := room(); out.Tried < n; out.Tried++ {
		alone := room() == before
		err := storage.Attempt(tx, func() error {
			if err := do(out.Tried); err != nil || alone || room() >= headroom {
				return err
			}
			return fault.New(fault.PayloadTooLarge, "The batch of store commands exceeds the size limit for a single write.")
		})
		if fault.Is(err, fault.PayloadTooLarge) && !alone {
			break
		}
		out.note(out.Tried, err)
	}
	return out
}

// Split is Batch for a command that succeeds or fails as a whole. It calls send for the items 0 to
// n-1, size of them at a time. A part that fails is halved until the failing items are alone. Split
// stops at a transient error, which is no item's fault, and returns it.
func Split(n, size int, send func(from, to int) error) (out Outcome, err error) {
	for width := size; out.Tried < n; {
		to := min(out.Tried+width, n)
		switch err := send(out.Tried, to); {
		case retry.Transient(err):
			return out, err
		case err != nil && to-out.Tried > 1:
			width = (to - out.Tried) / 2
		default:
			out.note(out.Tried, err)
			out.Tried, width = to, min(2*width, size)
		}
	}
	return out, nil
}

func (o *Outcome) note(i int, err error) {
	if err == nil {
		return
	}
	if o.Errors == nil {
		o.Errors = map[int]string{}
	}
	o.Errors[i] = err.Error()
}

// Err returns the error of the first item that has failed, or nil.
func (o Outcome) Err() error {
	for i := range o.Tried {
		if text, failed := o.Errors[i]; failed {
			return errors.New(text)
		}
	}
	return nil
}

// Record notes the outcome of a Batch whose items have these keys, as Try would have.
func (t *Task) Record(keys []string, out Outcome) {
	for i, key := range keys[:min(out.Tried, len(keys))] {
		var err error
		if text, failed := out.Errors[i]; failed {
			err = errors.New(text)
		}
		t.record(key, err)
	}
}
