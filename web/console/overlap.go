package console

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/web/console/internal/form"
)

// Overlap keeps people from overwriting a definition that somebody else has changed while they were editing
// it. Each form says which edition it has seen. If that isn't the current edition any more, the page shows
// both definitions, and the next attempt saves the fields that were edited.
type Overlap struct {
	Seen     string // the last edition that the page has shown
	Began    string // the form.Fingerprint of the definition that the form began with
	Happened bool
	Theirs   string // the definition as it is now; "" if it was deleted
}

// overlapOf returns the Overlap of a form that begins with a definition.
func overlapOf(text string) Overlap {
	return Overlap{Seen: editionOf(text), Began: form.Fingerprint(json.RawMessage(text))}
}

// overlap returns the Overlap of the form that was sent.
func (q *request) overlap() Overlap { return Overlap{Seen: q.form("seen"), Began: q.form("began")} }

// editionOf names a definition as a page has shown it.
func editionOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:12])
}

// unlessOverlap saves an edited definition, unless the stored definition isn't the one that the page has
// shown: o then has the stored one. current returns that definition and its ETag, by which the node refuses
// to save if somebody is faster even now.
func (q *request) unlessOverlap(
	o *Overlap, edited string, current func() (text, etag string, err error), save func(text string, call client.Call) error,
) error {
	for try := 0; ; try++ {
		var call client.Call
		text := edited
		if o.Seen != "" {
			stored, etag, err := current()
			if err != nil && !fault.Is(err, fault.NotFound) {
				return err
			}
			if now := editionOf(stored); now != o.Seen {
				*o = Overlap{Seen: now, Began: o.Began, Happened: true, Theirs: stored}
				q.status = http.StatusConflict
				return nil
			}

			call.IfMatch = etag
			if stored != "" {
				text = string(form.Merge(o.Began, json.RawMessage(edited), json.RawMessage(stored)))
			}
		}

		if err := save(text, call); !tenancy.IsChanged(err) || try == 2 {
			return err
		}
	}
}
