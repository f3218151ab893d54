// Package docload stores converted documents in a namespace of the memory, for the command line and the
// console. docs/reference/documents.md has the rules.
package docload

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// The metadata that every passage has.
const (
	sourceField  = "source"
	titleField   = "title"
	sectionField = "section" // unless --metadata sets it
)

// API returns clients that act for the tenant of a load.
type API interface {
	With(client.Call) *client.Client
}

// Load is one load of documents.
type Load struct {
	Namespace string
	// Metadata is added to all passages, and keeps them apart from the passages of other loads. It
	// must not be nil.
	Metadata map[string]string
	// Prune deletes the passages of the files that aren't part of this load.
	Prune bool
	// WholeDirectory says that the documents are all the documents of one directory. The load then
	// fails with ErrOtherDirectory if it would destroy the passages of another directory.
	WholeDirectory bool
	// Planned, if set, is called before the first change with the number of changes. Progress, if
	// set, is called before each batch.
	Planned  func(changes int)
	Progress func(done int, what string)

	// Outdated are the skipped files of which an earlier load has left passages.
	Outdated map[string]bool
	// Namesakes are the files that have also been loaded with other metadata.
	Namesakes map[string]bool
	Report

	skippable map[string]bool // the optional files that have no stored passages
}

// Report is the result of a load. Written, Unchanged and Deleted count passages.
type Report struct {
	Files     int           `json:"files"`
	Written   int           `json:"written"`
	Unchanged int           `json:"unchanged"`
	Deleted   int           `json:"deleted"`
	Skipped   []SkippedFile `json:"skipped"`
	Warnings  []Warning     `json:"warnings,omitempty"`
}

// Warning says what the passages of a loaded file lack.
type Warning struct {
	Source  string `json:"source"`
	Message string `json:"message"`
}

// File is a document. Storing a file without passages deletes the file.
type File struct {
	Source string // the file's relative path, with slashes
	document.Document
}

// SkippedFile is a file that can't be loaded.
type SkippedFile struct {
	Source string `json:"source"`
	Reason string `json:"reason"`
	// Credentials says that Prune deletes the file's stored passages.
	Credentials bool `json:"-"`
}

// Reserved reports whether a name is reserved, so that Load.Metadata must not contain it.
func Reserved(name string) bool { return name == sourceField || name == titleField }

// keyPrefix returns what the keys of a file's passages begin with.
func (l *Load) keyPrefix(source string) string {
	sum := sha256.Sum256(append(rawjson.Quote(source), rawjson.MustMarshal(l.Metadata)...))
	return fmt.Sprintf("%x.", sum[:16])
}

// passageKey matches the keys of passages.
var passageKey = regexp.MustCompile(`^[0-9a-f]{32}\.[0-9]{5,}$`)

// Source returns the file that a stored value was loaded from, or "" if the value is not a passage.
func Source(key string, metadata map[string]any) (source string) {
	if passageKey.MatchString(key) {
		source, _ = metadata[sourceField].(string)
	}
	return source
}

// FileKey returns what the key of a passage shares with the other passages of its file and its load,
// or "" for any other key.
func FileKey(key string) string {
	if !passageKey.MatchString(key) {
		return ""
	}

	fileKey, _, _ := strings.Cut(key, ".")
	return fileKey
}

// keyedPassage is a passage as it is stored.
type keyedPassage struct {
	key, source string
	document.Passage
}

// items gives a file's passages keys that don't depend on their position. A section with one
// passage is identified by its path, so that an edit replaces the passage in one write. Other
// passages are also identified by their text.
func (l *Load) items(d File) (items []keyedPassage) {
	prefix := l.keyPrefix(d.Source)
	parts := make(map[string]int)
	repeats := make(map[uint64]uint64)
	for _, p := range d.Passages {
		parts[p.Section]++
	}
	for _, p := range d.Passages {
		identity := p.Section
		if parts[p.Section] > 1 {
			identity += "\n" + p.Text
		}
		sum := sha256.Sum256([]byte(identity))
		n := binary.BigEndian.Uint64(sum[:]) >> 11 // 16 digits
		items = append(items, keyedPassage{fmt.Sprintf("%s%016d", prefix, n+repeats[n]), d.Source, p})
		repeats[n]++
	}
	return items
}

// changes compares the documents with the namespace. It returns the passages to write and the
// passages to delete. Among the passages to write, files that were loaded before come first, and
// skippable files last.
func (l *Load) changes(ctx context.Context, api API, documents []File) (write, surplus []keyedPassage, err error) {
	wanted := make(map[string]document.Passage)
	present := make(map[string]bool)
	loaded := make(map[string]int)
	for _, d := range documents {
		present[d.Source] = true
		for _, passage := range l.items(d) {
			wanted[passage.key] = passage.Passage
			write = append(write, passage)
		}
	}
	skipped := make(map[string]SkippedFile)
	for _, f := range l.Skipped {
		skipped[f.Source] = f
	}
	former := make(map[string][]document.Passage) // by source
	for stored, err := range api.With(client.Call{Consistency: client.Linearizable}).Memories(l.Namespace).All(ctx) {
		if err != nil {
			return nil, nil, err
		}
		source, _ := stored.Metadata[sourceField].(string)
		if !strings.HasPrefix(stored.Key, l.keyPrefix(source)) {
			if present[source] {
				l.Namesakes[source] = true
			}
			continue // the value belongs to another load
		}
		text := rawjson.TextOrRaw(stored.Value)
		section, _ := stored.Metadata[sectionField].(string)
		former[source] = append(former[source], document.Passage{Section: section, Text: text})
		loaded[source] = 1
		skip, isSkipped := skipped[source]
		prunesCredentials := skip.Credentials && l.Prune
		switch p, ok := wanted[stored.Key]; {
		case ok && text == p.Text && reflect.DeepEqual(l.metadataOf(source, p), stored.Metadata):
			delete(wanted, stored.Key)
			l.Unchanged++
		case ok: // overwritten
		case isSkipped && !prunesCredentials && !present[source]:
			l.Outdated[source] = true
		case present[source] || l.Prune:
			surplus = append(surplus, keyedPassage{key: stored.Key, source: source})
		}
	}
	if l.WholeDirectory && l.destroysOtherDirectory(former, documents) {
		return nil, nil, ErrOtherDirectory
	}

	l.skippable = make(map[string]bool)
	for _, d := range documents {
		if d.Optional && loaded[d.Source] == 0 {
			l.skippable[d.Source] = true
			loaded[d.Source] = -1
		}
	}
	slices.SortStableFunc(write, func(a, b keyedPassage) int { return loaded[b.source] - loaded[a.source] })
	write = slices.DeleteFunc(write, func(passage keyedPassage) bool { return wanted[passage.key].Text == "" })
	return write, surplus, nil
}

// metadataOf returns a passage's metadata in the client's type. All values are strings.
func (l *Load) metadataOf(source string, p document.Passage) map[string]any {
	all := map[string]any{sourceField: source, titleField: p.Title, sectionField: p.Section}
	for name, value := range l.Metadata {
		all[name] = value
	}
	return all
}

// putOf returns the change that stores a passage.
func (l *Load) putOf(passage keyedPassage) client.MemoryChange {
	metadata := rawjson.MustMarshal(l.metadataOf(passage.source, passage.Passage))
	return client.MemoryChange{Key: passage.key, Value: rawjson.Quote(passage.Text), Metadata: metadata}
}

// Store makes the namespace hold the documents. Deletions come last, so that a search never misses a
// document, unless the quota is full: then the files that have been written, or are being
// written, make room. A new optional file that still doesn't fit is skipped, unless it is the only file.
func (l *Load) Store(ctx context.Context, api API, documents []File) error {
	w := newWriter(api.With(client.Call{}), l.Namespace)
	l.Files = len(documents)
	l.Outdated, l.Namesakes = make(map[string]bool), make(map[string]bool)
	write, surplus, err := l.changes(ctx, api, documents)
	if err != nil {
		return err
	}
	for _, d := range documents {
		for _, message := range d.Warnings {
			l.Warnings = append(l.Warnings, Warning{Source: d.Source, Message: message})
		}
	}
	if l.Planned != nil {
		l.Planned(len(write) + len(surplus))
	}
	progress := func(what string) {
		if l.Progress != nil {
			l.Progress(l.Written+l.Deleted, what)
		}
	}
	waiting := make(map[string]bool) // the files whose turn has not come
	for _, passage := range write {
		waiting[passage.source] = true
	}
	deletable := func(old keyedPassage) bool { return !waiting[old.source] }
	deleteSurplus := func() error {
		var keys []string
		for _, old := range surplus {
			if deletable(old) {
				keys = append(keys, old.key)
			}
		}
		surplus = slices.DeleteFunc(surplus, deletable)

		return w.deleteAll(ctx, keys, func(count int) {
			l.Deleted += count
			progress("deleting")
		})
	}
	for l.Written < len(write) {
		rest := write[l.Written:]
		passage := rest[0]
		progress(passage.source)

		applied, err := w.apply(ctx, len(rest), func(i int) client.MemoryChange { return l.putOf(rest[i]) })
		for _, reached := range rest[:max(applied, 1)] {
			delete(waiting, reached.source)
		}

		switch isFull := fault.Is(err, fault.QuotaExceeded); {
		case err == nil:
			l.Written += applied
		case isFull && slices.ContainsFunc(surplus, deletable):
			err = deleteSurplus()
		case isFull && l.skippable[passage.source]:
			if err := l.withdraw(ctx, w, write); err != nil {
				return err
			}
			write = slices.DeleteFunc(write, func(other keyedPassage) bool { return other.source == passage.source })
			if l.Files > 0 {
				continue
			}
		}
		if err != nil {
			return err
		}
	}
	return deleteSurplus()
}

// withdraw skips the file that is being written. It deletes the written part, which would keep the
// quota full for every later load.
func (l *Load) withdraw(ctx context.Context, w *writer, write []keyedPassage) error {
	source := write[l.Written].source

	var keys []string
	for _, passage := range write[:l.Written] {
		if passage.source == source {
			keys = append(keys, passage.key)
		}
	}
	if err := w.deleteAll(ctx, keys, func(count int) { l.Written -= count }); err != nil {
		return err
	}

	l.Files--
	l.Skipped = append(l.Skipped, SkippedFile{
		Source: source, Reason: "its passages must fit into the tenant's memory quota",
	})
	return nil
}
