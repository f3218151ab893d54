package openapi

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/internal/fault"
)

// Options says what to import, and for which tool.
type Options struct {
	// ToolID is that of the tool, such as tool.github. Its length decides which names are shortened.
	ToolID string
	// URL is the base URL, and Headers are the names of the headers that the tool sends.
	URL     string
	Headers []string
	// Bind has the tool's bound arguments.
	Bind caller.Bindings
	// Operations, by id or as in "GET /orders", and Tags choose operations. Without either, all are chosen.
	Operations, Tags []string
	// NoApproval lets operations that change something run without a person's approval.
	NoApproval bool

	// UncheckedBody and ResponseHeaders are copied to the config. For ResponseHeaders, nil means the
	// names that Stored has.
	UncheckedBody   bool
	ResponseHeaders []string
	// Omit names parameters and fields of bodies to drop, and HeaderArguments the header parameters
	// that become arguments. For either, nil means the names that Stored has.
	Omit, HeaderArguments []string

	// Stored is the config that the import replaces, or nil. Its arguments keep their names.
	Stored *rest.Config
	// Extend adds the extended parts that Stored lacks. Basic imports no extended parts at all.
	Extend, Basic bool
}

// importer is what the conversions of one import share.
type importer struct {
	doc     *Document
	options Options
	// config has no operations. Its headers have no values, and include the document's credentials.
	config  rest.Config
	schemas *tool.Set
	// found has the names in Omit and HeaderArguments that some operation has, in lower case.
	found map[string]bool
	// shorteningWork is the work that all attempts to shorten schemas have taken.
	shorteningWork int
}

// newImporter completes and checks the options.
func newImporter(d *Document, o Options) (*importer, error) {
	if o.Stored != nil && o.Omit == nil {
		o.Omit = o.Stored.Omit
	}
	if o.Stored != nil && o.HeaderArguments == nil {
		o.HeaderArguments = slices.DeleteFunc(headerArguments(o.Stored), o.sendsHeader)
	}
	if o.Stored != nil && o.ResponseHeaders == nil {
		o.ResponseHeaders = o.Stored.ResponseHeaders
	}
	o.Omit = nameSet(o.Omit)
	o.HeaderArguments = nameSet(o.HeaderArguments)

	config := rest.Config{
		URL: o.URL, Headers: make(map[string]string),
		UncheckedBody: o.UncheckedBody, Omit: o.Omit, ResponseHeaders: nameSet(o.ResponseHeaders),
	}
	for _, name := range slices.Concat(o.Headers, d.credentialHeaders()) {
		config.Headers[name] = ""
	}

	err := config.CheckOptions(o.Bind)
	for _, name := range o.HeaderArguments {
		err = cmp.Or(err, config.CheckHeaderArgument(name))
	}
	if err != nil {
		return nil, errors.New(strings.TrimSuffix(fault.Of(err).Message, "."))
	}
	return &importer{doc: d, options: o, config: config, schemas: tool.New(tool.Options{}), found: make(map[string]bool)}, nil
}

// nameSet returns names in order, without duplicates and empty names.
func nameSet(names []string) []string {
	sorted := slices.Compact(slices.Sorted(slices.Values(names)))
	return slices.DeleteFunc(sorted, func(name string) bool { return name == "" })
}

func headerArguments(config *rest.Config) (names []string) {
	for _, o := range config.Operations {
		for name, argument := range o.Arguments {
			if argument.Header {
				names = append(names, o.Parameter(name))
			}
		}
	}
	return names
}

// credentialHeaders returns the headers that the document's first security schemes name.
func (d *Document) credentialHeaders() (names []string) {
	const most = 64
	for _, scheme := range d.securitySchemes().all() {
		scheme, _ = d.loader.resolve(scheme) // an unknown scheme names nothing
		if scheme.get("in").text() == openapi3.ParameterInHeader && len(names) < most {
			names = append(names, prose(scheme.get("name").text()))
		}
	}
	return names
}

// omits reports whether a parameter or a field is to be dropped.
func (im *importer) omits(name string) bool {
	omitted := containsFold(im.options.Omit, name)
	if omitted {
		im.found[strings.ToLower(name)] = true
	}
	return omitted
}

// unmatched warns of the names in the options that had no effect, and may be misspelled.
func (im *importer) unmatched() (warnings []string) {
	for _, name := range slices.Concat(im.options.Omit, im.options.HeaderArguments) {
		if !im.found[strings.ToLower(name)] {
			warnings = append(warnings, fmt.Sprintf("no chosen operation has the parameter %.100q", name))
		}
	}
	return warnings
}
