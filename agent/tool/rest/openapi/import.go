package openapi

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

const (
	// maxFunctionName is the model vendors' limit on a tool's name.
	maxFunctionName = 64
	// hashLength is that of the suffix that keeps a name unique, with its underscore.
	hashLength = 9
	// Limits on the list of operations. Longer ids are cut, and further tags are ignored.
	maxOperations = 50_000
	maxTags       = 32
)

// Document is a parsed OpenAPI document. It is not safe for concurrent use.
type Document struct {
	// Operations are in the document's order.
	Operations []Operation

	loader *loader
	root   *node
	// unreadable are the paths whose operations are unknown.
	unreadable []agent.LeftOut
	// ids and names count the operations with each id, and with each name that an id yields.
	ids, names map[string]int
}

// Operation is an operation that can be chosen.
type Operation struct {
	// ID is the operationId or, without one, the method and the path, as in "GET /orders".
	ID                    string
	Method, Path, Summary string
	Tags                  []string

	item, node *node
}

func (o *Operation) isNamed(id string) bool { return id == o.ID || id == o.Method+" "+o.Path }

// Parse reads a document in JSON or YAML; name is that of its file, without a directory. readFile
// returns a file that it refers to, by a slash-separated path from the document's directory, which may
// begin with "..". If readFile is nil, operations that need other files are left out.
func Parse(name string, text []byte, readFile func(name string) ([]byte, error)) (*Document, error) {
	return parse(&loader{read: readFile, maxValues: maxValues}, name, text)
}

// ParseUpload is Parse for a node, whose memory all tenants share: one file, with a quarter of the values.
func ParseUpload(name string, text []byte) (*Document, error) {
	return parse(&loader{maxValues: maxValues / 4}, name, text)
}

func parse(l *loader, name string, text []byte) (*Document, error) {
	l.anchors = make(map[*yaml.Node]*node)
	root, err := l.parse(name, text)
	if err != nil {
		return nil, err
	}
	l.files = map[string]loaded{name: {root: root}}
	if !versions.MatchString(cmp.Or(root.get("openapi"), root.get("swagger")).text()) {
		return nil, errors.New(`the document must have the field "openapi" with version 3.0 or 3.1, or "swagger" with version 2.0`)
	}
	paths, err := l.resolve(root.get("paths"))
	if err != nil {
		return nil, fmt.Errorf("paths: %w", err)
	}
	d := &Document{loader: l, root: root, ids: make(map[string]int), names: make(map[string]int)}
	for path, item := range paths.all() {
		if !strings.HasPrefix(path, "x-") {
			d.addPath(path, item)
		}
		if len(d.Operations)+len(d.unreadable) > maxOperations {
			return nil, fmt.Errorf("the document must have at most %d operations", maxOperations)
		}
	}
	return d, nil
}

var versions = regexp.MustCompile(`^(2(\.0)?|3(\.[01](\..*)?)?)$`)

func (d *Document) addPath(path string, item *node) {
	item, err := d.loader.resolve(item)
	if err != nil {
		d.unreadable = append(d.unreadable, agent.LeftOut{Name: path, Reason: err.Error()})
	}
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE"} {
		n, err := d.loader.resolve(cmp.Or(item.get(strings.ToLower(method)), item.get(method)))
		if err != nil {
			d.unreadable = append(d.unreadable, agent.LeftOut{Name: method + " " + path, Reason: err.Error()})
		}
		if n == nil {
			continue
		}
		o := Operation{
			ID: prose(cmp.Or(n.get("operationId").text(), method+" "+path)), Method: method, Path: path,
			Summary: prose(n.get("summary").text()), item: item, node: n,
		}
		tags := n.get("tags").list()
		for _, tag := range tags[:min(len(tags), maxTags)] {
			o.Tags = append(o.Tags, tag.Value)
		}
		d.Operations = append(d.Operations, o)
		d.ids[o.ID]++
		d.names[identifier(o.ID)]++
	}
}

// Result is the outcome of an import.
type Result struct {
	// Config lacks only the credentials. It has no operations if all were left out.
	Config rest.Config
	// LeftOut names each chosen operation that can't be imported, by its id.
	LeftOut  []agent.LeftOut
	Warnings []string
}

// Import converts the chosen operations; flaws in others don't matter. It fails if the choice names
// something unknown, or is more than one tool can offer.
func (d *Document) Import(o Options) (*Result, error) {
	room := maxFunctionName - len(agent.ToolName(o.ToolID)+"_")
	if room <= hashLength {
		return nil, fmt.Errorf("the tool's name must be at most %d characters", maxFunctionName-hashLength-2)
	}
	chosen, err := d.choose(&o)
	if err != nil {
		return nil, err
	}

	im, err := newImporter(d, o)
	if err != nil {
		return nil, err
	}
	conversions, err := im.convertAll(chosen, room)
	if err != nil {
		return nil, err
	}

	r := &Result{Config: im.config, LeftOut: slices.Clone(d.unreadable)}
	r.Config.Headers = nil
	r.Config.Tools = make(map[string]tool.ServerTool)
	warned := make(map[string][]string)
	for _, c := range conversions {
		if c.err != nil {
			r.LeftOut = append(r.LeftOut, agent.LeftOut{Name: c.source.ID, Reason: c.err.Error()})
			continue
		}

		r.Config.Operations = append(r.Config.Operations, c.result)
		if !c.result.Safe() && !o.NoApproval {
			r.Config.Tools[c.result.Name] = tool.ServerTool{Approval: agent.Always}
		}
		for _, warning := range slices.Concat(c.warnings, o.additions(c)) {
			warned[warning] = append(warned[warning], c.source.ID)
		}
	}

	r.Warnings = slices.Concat(d.baseWarnings(o.URL), d.loader.warnings, im.unmatched())
	if more := d.root.get("x-ms-paths"); more != nil && len(more.names) > 0 {
		r.Warnings = append(r.Warnings, "the operations under x-ms-paths are left out; to import them, move them to paths")
	}
	for _, warning := range slices.Sorted(maps.Keys(warned)) {
		r.Warnings = append(r.Warnings, fault.Enumerate(slices.Compact(warned[warning]))+": "+warning)
	}
	return r, nil
}

// convertAll converts operations, whose names may have nameRoom bytes. Extended parts get the room
// that the basic conversions leave, first in the operations that the tool already has.
func (im *importer) convertAll(chosen []*Operation, nameRoom int) ([]*conversion, error) {
	var plans []plan
	var conversions []*conversion
	size := 0
	room := tool.MaxOffersSize
	for _, source := range chosen {
		p := plan{importer: im, source: source, name: im.doc.name(source, nameRoom), basic: true}
		p.descriptionBytes = maxDescription
		if !im.options.Basic {
			p.stored = findStored(im.options.Stored, p.name)
		}

		c := p.convert()
		c.check()
		if c.err == nil {
			size += len(c.result.Name) + len(c.result.Description) + len(c.result.InputSchema)
		}
		if size > tool.MaxOffersSize {
			return nil, fmt.Errorf("the definitions of a tool's operations must total at most %d KiB; choose fewer by id or tag%s",
				tool.MaxOffersSize>>10, im.doc.tagList())
		}

		room -= c.size()
		plans = append(plans, p)
		conversions = append(conversions, c.finished())
	}
	if im.options.Basic {
		return conversions, nil
	}

	for _, stored := range []bool{true, false} {
		for i, p := range plans {
			if (p.stored != nil) == stored {
				extended := p.extend(conversions[i], room)
				room -= extended.size() - conversions[i].size()
				conversions[i] = extended.finished()
			}
		}
	}
	return conversions, nil
}

// finished returns the outcome of a conversion without its working state, which may be large.
func (c *conversion) finished() *conversion {
	if c.err != nil {
		return &conversion{source: c.source, copier: copier{err: c.err}}
	}
	return &conversion{source: c.source, result: c.result, warnings: c.warnings}
}

// baseWarnings warns of a base URL that lacks the path of the document's server.
func (d *Document) baseWarnings(address string) []string {
	server, err := url.Parse(d.Server())
	base, baseErr := url.Parse(address)
	if err != nil || baseErr != nil || strings.Trim(server.Path, "./") == "" || strings.Trim(base.Path, "/") != "" {
		return nil
	}
	return []string{fmt.Sprintf("the document's server has the path %.200s, but the base URL has none; add it if calls get 404",
		server.Path)}
}

func (d *Document) choose(o *Options) (chosen []*Operation, err error) {
	foundIDs, foundTags := make(map[string]bool), make(map[string]bool)
	for i := range d.Operations {
		op, wanted := &d.Operations[i], len(o.Operations)+len(o.Tags) == 0
		for _, id := range o.Operations {
			if op.isNamed(id) {
				foundIDs[id], wanted = true, true
			}
		}
		for _, tag := range o.Tags {
			if containsFold(op.Tags, tag) {
				foundTags[tag], wanted = true, true
			}
		}
		if wanted {
			chosen = append(chosen, op)
		}
	}
	for _, id := range o.Operations {
		if foundIDs[id] {
			continue
		} else if meant := strictjson.Nearest(id, slices.Sorted(maps.Keys(d.ids))); meant != "" {
			return nil, fmt.Errorf("the document has no operation %q; did you mean %q?", id, meant)
		} else if len(d.unreadable) > 0 {
			return nil, fmt.Errorf("found no operation %q; %s is left out: %s", id, d.unreadable[0].Name, d.unreadable[0].Reason)
		}
		return nil, fmt.Errorf("the document has no operation %q", id)
	}
	for _, tag := range o.Tags {
		if !foundTags[tag] {
			return nil, fmt.Errorf("the document has no tag %q%s", tag, d.tagList())
		}
	}
	if len(chosen) > tool.MaxOffers {
		return nil, fmt.Errorf("a tool must have at most %d operations, not %d; choose some by id or tag%s",
			tool.MaxOffers, len(chosen), d.tagList())
	}
	return chosen, nil
}

// tagList returns the end of a message, with the tags and their numbers of operations.
func (d *Document) tagList() string {
	counts := make(map[string]int)
	for _, o := range d.Operations {
		for _, tag := range o.Tags {
			counts[tag]++
		}
	}
	tags := slices.Sorted(maps.Keys(counts))
	for i, tag := range tags {
		tags[i] = fmt.Sprintf("%.100s (%d)", tag, counts[tag])
	}
	return fmt.Sprintf(". Tags: %.8000s", cmp.Or(strings.Join(tags, ", "), "none"))
}

var notInName = regexp.MustCompile(`[^\w-]+`)

// identifier returns text with underscores for the characters that a function's name can't have.
func identifier(text string) string { return strings.Trim(notInName.ReplaceAllString(text, "_"), "_") }

// name returns an operation's name of at most room bytes. It doesn't depend on which others are chosen.
func (d *Document) name(o *Operation, room int) string {
	name, key := identifier(o.ID), o.ID
	if d.ids[o.ID] > 1 {
		key = o.Method + " " + o.Path
	} else if name != "" && len(name) <= room && (name == o.ID || d.names[name] == 1) {
		return name
	}
	sum := sha256.Sum256([]byte(key))
	return fmt.Sprintf("%.*s_%x", room-hashLength, cmp.Or(name, o.Method), sum[:hashLength/2])
}
