package tenantimport

import (
	"cmp"
	"context"
	"encoding/json"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/docload"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// The keys of a loaded file's passages depend on its headings and its text. A passage that the tenant
// lacks may therefore be lost, or be part of an earlier version, and only the whole file tells which.

// documentState says how the tenant's version of a file relates to the export's.
type documentState string

const (
	documentEqual documentState = "equal"
	// documentMissing has no passage in the tenant, and documentPartial only some of the export's.
	documentMissing documentState = "missing"
	documentPartial documentState = "partial"
	// documentChanged has another content under one of the export's keys, and documentExtended has a
	// key that the export lacks. An import deletes nothing, so it can't replace the latter.
	documentChanged  documentState = "changed"
	documentExtended documentState = "extended"
	// documentReloaded is missing or partial, and the tenant has a file of its name from a load with
	// other metadata, which the export lacks.
	documentReloaded documentState = "reloaded"
)

// document is a file whose passages are in the export.
type document struct {
	Namespace string        `json:"namespace"`
	Source    string        `json:"source"`
	State     documentState `json:"state"`
	// Kept says that the import leaves it as the tenant has it.
	Kept bool `json:"kept"`

	// passages has the hashes of their contents, by the hashes of their keys.
	passages map[uint64]uint64
}

// documents are the exported files of a namespace, by docload.FileKey.
type documents struct {
	seed  maphash.Seed
	files map[string]*document
}

// add records a value of the export, if it is a passage.
func (d *documents) add(v value) {
	fileKey := docload.FileKey(v.Key)
	if fileKey == "" {
		return
	}

	var metadata map[string]any
	_ = strictjson.UnmarshalExact(v.Metadata, &metadata) // its put refuses anything but an object
	source := docload.Source(v.Key, metadata)

	if d.files[fileKey] == nil && source == "" {
		return
	}
	if d.files == nil {
		d.seed = maphash.MakeSeed()
		d.files = make(map[string]*document)
	}
	if d.files[fileKey] == nil {
		d.files[fileKey] = &document{Namespace: v.Namespace, Source: source, passages: make(map[uint64]uint64)}
	}

	d.files[fileKey].passages[maphash.String(d.seed, v.Key)] = d.hash(v.Value, metadata)
}

// hash returns the hash of a passage, which doesn't depend on how its JSON is written.
func (d *documents) hash(text json.RawMessage, metadata map[string]any) uint64 {
	var decoded any
	_ = strictjson.UnmarshalExact(text, &decoded) // it is valid

	content := []any{decoded}
	if len(metadata) > 0 {
		content = append(content, metadata)
	}
	return maphash.Bytes(d.seed, rawjson.MustMarshal(content))
}

// keeps reports whether a value of the export belongs to a file that stays as the tenant has it.
func (d *documents) keeps(key string) bool {
	file := d.files[docload.FileKey(key)]
	return file != nil && file.Kept
}

// storedDocument is what the tenant has of an exported file, in numbers of passages.
type storedDocument struct{ equal, changed, additional int }

func (s storedDocument) state(exported int) documentState {
	switch {
	case s.additional > 0:
		return documentExtended
	case s.changed > 0:
		return documentChanged
	case s.equal == 0:
		return documentMissing
	case s.equal < exported:
		return documentPartial
	}
	return documentEqual
}

// readDocuments compares a namespace of the tenant with its exported files. It also returns the names
// of the files that only the tenant has.
func (j *job) readDocuments(
	ctx context.Context, namespace string, exported *documents,
) (stored map[*document]storedDocument, others map[string]bool, err error) {
	stored = make(map[*document]storedDocument)
	others = make(map[string]bool)

	err = j.eachStored(ctx, namespace, func(m *client.Memory) {
		file := exported.files[docload.FileKey(m.Key)]
		if file == nil {
			others[docload.Source(m.Key, m.Metadata)] = true
			return
		}

		counted := stored[file]
		switch hash, known := file.passages[maphash.String(exported.seed, m.Key)]; {
		case !known:
			counted.additional++
		case hash != exported.hash(m.Value, m.Metadata):
			counted.changed++
		default:
			counted.equal++
		}
		stored[file] = counted
	})
	return stored, others, err
}

// eachStored calls visit with each value that the tenant has in a namespace.
func (j *job) eachStored(ctx context.Context, namespace string, visit func(*client.Memory)) error {
	values := j.client(client.Call{Consistency: client.Linearizable}).Memories(namespace)

	for cursor, first := "", true; first || cursor != ""; first = false {
		err := j.patiently(ctx, func() error {
			page, err := values.Page(ctx, cursor, keysPerPage)
			if err != nil {
				return err
			}

			for i := range page.Items {
				visit(&page.Items[i])
			}
			cursor = page.Next
			return nil
		})
		if err != nil {
			return j.a.Annotate("failed to read "+selector{kindMemory, namespace}.String(), err)
		}
	}
	return nil
}

// decideDocuments decides for each exported file whether its passages are imported.
func (j *job) decideDocuments(ctx context.Context) error {
	for name, ns := range j.from.namespaces {
		if ns.excluded != "" || len(ns.documents.files) == 0 {
			continue
		}

		stored, others, err := j.readDocuments(ctx, name, &ns.documents)
		if err != nil {
			return err
		}

		for _, file := range ns.documents.files {
			file.State = stored[file].state(len(file.passages))
			lacksPassages := file.State == documentMissing || file.State == documentPartial
			if lacksPassages && others[file.Source] {
				file.State = documentReloaded
			}

			staysChanged := file.State == documentChanged && !j.Overwrite
			file.Kept = staysChanged || file.State == documentExtended || file.State == documentReloaded

			if file.State != documentEqual {
				j.documents = append(j.documents, file)
			}
		}
	}

	slices.SortFunc(j.documents, func(a, b *document) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Source, b.Source), cmp.Compare(a.State, b.State))
	})
	return nil
}

// warnOfConcurrentLoads names the files that somebody has changed while their passages were written.
func (j *job) warnOfConcurrentLoads(ctx context.Context) error {
	written := make(map[string][]*document)
	for _, file := range j.documents {
		if !file.Kept && !j.DryRun {
			written[file.Namespace] = append(written[file.Namespace], file)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(written)) {
		stored, _, err := j.readDocuments(ctx, name, &j.from.namespaces[name].documents)
		if err != nil {
			return err
		}

		for _, file := range written[name] {
			if stored[file].state(len(file.passages)) != documentEqual {
				j.a.Say("warning: %s was changed during the import, and may have passages of two versions; "+
					"load it again with agentos memory load", file)
			}
		}
	}
	return nil
}

// String names the file in a message.
func (d *document) String() string {
	return selector{kindMemory, d.Namespace}.String() + ": " + cli.Escape(d.Source)
}

// sayDocuments names each file that differs, and says which version the tenant has afterwards. It
// precedes the writes, because a repeated import finds the written files equal.
func (j *job) sayDocuments() {
	for _, file := range j.documents {
		switch {
		case file.State == documentExtended:
			j.a.Say("warning: %s differs, and the tenant's version is kept, even with --overwrite, because it has passages "+
				"that the export lacks; %s", file, howToRemove)
		case file.State == documentReloaded:
			j.a.Say("warning: %s differs, and the tenant's version is kept, even with --overwrite, because it was loaded "+
				"with other metadata; %s", file, howToRemove)
		case file.Kept:
			j.a.Say("warning: %s differs, and the tenant's version is kept; --overwrite replaces it", file)
		case file.State == documentChanged:
			j.a.Say("%s differs, and is replaced by the export's version", file)
		case file.State == documentPartial:
			j.a.Say("warning: %s lacks passages, and gets them from the export; unless this resumes an import, they may be "+
				"outdated, so load the current file again with agentos memory load", file)
		case j.DryRun:
			j.a.Say("%s is missing, and is added", file)
		}
	}
}

const howToRemove = "to import the export's version, first repeat the file's load without it and with --prune, " +
	"or remove that whole load with agentos memory unload"
