package leader

import (
	"errors"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Outcome says what became of the items of a Batch. It can be part of a command's result.
type Outcome struct {
	// Tried is how many items were tried, from the first on. The command had no room for the rest.
	Tried int `json:"tried,omitempty"`
	// Errors has the error of each item that failed, by position.
	Errors map[int]string `json:"errors,omitempty"`
}

// Batch calls do for the items 0 to n-1 within a command. The writes of an item that fails are
// undone, and the batch goes on. It ends at an item that doesn't fit into the command any more;
// only one that doesn't fit into an empty batch has failed. The command may be full afterwards, so
// any later write belongs into a storage.Attempt.
func Batch(tx storage.Tx, n int, do func(i int) error) (out Outcome) {
	for ; out.Tried < n; out.Tried++ {
		err := storage.Attempt(tx, func() error { return do(out.Tried) })
		if err == nil {
			continue
		}
		if fault.Is(err, fault.PayloadTooLarge) && out.Tried > len(out.Errors) {
			break
		}
		if out.Errors == nil {
			out.Errors = map[int]string{}
		}
		out.Errors[out.Tried] = err.Error()
	}
	return out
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
