package documents

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// The metadata that every passage has.
const (
	sourceMember = "source"
	titleMember  = "title"
)

// load is one run of the command.
type load struct {
	namespace string
	metadata  map[string]string
	prune     bool
	outdated  map[string]bool // the skipped files of which an earlier load has left passages
	report
}

// report is the output as JSON. All but Files and Skipped count passages.
type report struct {
	Files     int           `json:"files"`
	Written   int           `json:"written"`
	Unchanged int           `json:"unchanged"`
	Deleted   int           `json:"deleted"`
	Skipped   []skippedFile `json:"skipped"`
}

// keyPrefix returns what the keys of a file's passages begin with.
func (l *load) keyPrefix(source string) string {
	sum := sha256.Sum256(append(rawjson.Quote(source), rawjson.MustMarshal(l.metadata)...))
	return fmt.Sprintf("%x.", sum[:16])
}

// passageKey matches the keys of passages.
var passageKey = regexp.MustCompile(`^[0-9a-f]{32}\.[0-9]{5,}$`)

// Source returns the file that a stored value was loaded from, or "" if it is not a passage.
func Source(key string, metadata map[string]any) (source string) {
	if passageKey.MatchString(key) {
		source, _ = metadata[sourceMember].(string)
	}
	return source
}

// item is a passage as it is stored.
type item struct {
	key, source string
	passage
}

// changes compares the documents with the namespace. It returns the passages to write, and the keys to delete.
func (l *load) changes(ctx context.Context, c *cli.Conn, documents []document) (write []item, surplus []string, err error) {
	wanted, present := make(map[string]passage), make(map[string]bool)
	for _, d := range documents {
		present[d.source] = true
		prefix := l.keyPrefix(d.source)
		for i, p := range d.passages {
			key := fmt.Sprintf("%s%05d", prefix, i)
			wanted[key], write = p, append(write, item{key, d.source, p})
		}
	}
	skipped := make(map[string]bool)
	for _, f := range l.Skipped {
		skipped[f.Source] = true
	}
	for stored, err := range c.With(client.Call{Consistency: client.Linearizable}).Memories(l.namespace).All(ctx) {
		if err != nil {
			return nil, nil, err
		}
		source, _ := stored.Metadata[sourceMember].(string)
		switch p, ok := wanted[stored.Key]; {
		case ok && rawjson.TextOrRaw(stored.Value) == p.text && reflect.DeepEqual(l.metadataOf(source, p), stored.Metadata):
			delete(wanted, stored.Key)
			l.Unchanged++
		case ok, !strings.HasPrefix(stored.Key, l.keyPrefix(source)): // changed, or another load's
		case skipped[source]:
			l.outdated[source] = true
		case present[source] || l.prune:
			surplus = append(surplus, stored.Key)
		}
	}
	changed := write[:0]
	for _, one := range write {
		if _, ok := wanted[one.key]; ok {
			changed = append(changed, one)
		}
	}
	return changed, surplus, nil
}

// metadataOf returns a passage's metadata in the client's type. All values are strings.
func (l *load) metadataOf(source string, p passage) map[string]any {
	all := map[string]any{sourceMember: source, titleMember: p.title}
	for name, value := range l.metadata {
		all[name] = value
	}
	return all
}

// store makes the namespace hold the documents. Deletions come last, so that a search never misses a
// document, unless the quota is full: then they make room.
func (l *load) store(ctx context.Context, a *cli.App, c *cli.Conn, documents []document) error {
	write, surplus, err := l.changes(ctx, c, documents)
	if err != nil {
		return err
	}
	for _, source := range slices.Sorted(maps.Keys(l.outdated)) {
		a.Say("warning: searches still return the previously loaded content of %s", cli.Escape(source))
	}
	bar := a.NewProgress(len(write) + len(surplus))
	defer bar.Clear()
	deleteSurplus := func() error {
		for _, key := range surplus[l.Deleted:] {
			bar.Show(l.Written+l.Deleted, "deleting")
			if err := c.DeleteMemory(ctx, l.namespace, key); err != nil && !fault.Is(err, fault.NotFound) {
				return err
			}
			l.Deleted++
		}
		return nil
	}
	for l.Written < len(write) {
		one := write[l.Written]
		bar.Show(l.Written+l.Deleted, cli.Escape(one.source))
		_, err := c.PutMemory(ctx, l.namespace, one.key, rawjson.Quote(one.text), l.metadataOf(one.source, one.passage))
		if err == nil {
			l.Written++
		} else if fault.Is(err, fault.QuotaExceeded) && l.Deleted < len(surplus) {
			err = deleteSurplus()
		}
		if err != nil {
			return err
		}
	}
	return deleteSurplus()
}
