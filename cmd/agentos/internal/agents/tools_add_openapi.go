package agents

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/agent/tool/rest/openapi"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
)

// importFlags are the flags with which "tools add" imports an OpenAPI document.
type importFlags struct {
	file    string
	options openapi.Options
	print   bool
	doc     *openapi.Document
	// warnings are those of the last import.
	warnings []string
}

func (f *importFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.file, "openapi", "", "instead of --mcp: file with the OpenAPI document of a REST API; - reads standard input")
	flags.StringVar(&f.options.URL, "url", "", "with --openapi: the API's base URL, including its path")
	flags.StringArrayVar(&f.options.Operations, "operation", nil, "with --openapi: import the operation with this id; repeatable")
	flags.StringArrayVar(&f.options.Tags, "tag", nil, "with --openapi: import the operations with this tag; repeatable")
	flags.BoolVar(&f.options.NoApproval, "no-approval", false, "with --openapi: operations that change something need no approval")
	flags.BoolVar(&f.options.UncheckedBody, "unchecked-body", false,
		"with --openapi: leave the validation of request bodies to the API; the model still sees their schemas")
	flags.StringArrayVar(&f.options.Omit, "omit", nil,
		"with --openapi: drop the parameter or top-level body field with this `NAME` from all operations; repeatable")
	flags.StringArrayVar(&f.options.HeaderArguments, "header-argument", nil,
		"with --openapi: let the model set the header parameter with this `NAME`, such as If-Match; repeatable")
	flags.StringArrayVar(&f.options.ResponseHeaders, "response-header", nil,
		"with --openapi: show the model the response header with this `NAME`, such as Location; repeatable")
	flags.BoolVar(&f.options.Extend, "extend", false,
		"with --openapi: add nested, renamed and read-only arguments and shortened operations to an existing tool; "+
			"a new tool gets them unless you say --extend=false")
	flags.BoolVar(&f.print, "print", false, `with --openapi: print a file for "agentos apply" instead of adding the tool`)
}

// check refuses flags that belong to other kinds of tools, and reconciles --no-approval with v.
func (f *importFlags) check(cmd *cobra.Command, v *client.Tool) error {
	if f.file == "" {
		return cli.RefuseFlags(cmd, "requires --openapi",
			"operation", "tag", "no-approval", "print", "omit", "header-argument", "extend")
	}

	f.options.Basic = cmd.Flags().Changed("extend") && !f.options.Extend
	if f.options.NoApproval && v.Approval == agent.Always {
		return cli.UsageError("--no-approval can't be used with --approval always")
	} else if f.options.NoApproval || v.Approval == "never" {
		f.options.NoApproval, v.Approval = true, "never"
	}
	return cli.RefuseFlags(cmd, "can't be used with --openapi", "mcp", "queue", "agent", "send-caller")
}

// errURLAlone shows how to add a plain HTTP tool. It doesn't repeat the URL, which may contain a key.
func errURLAlone(name string) error {
	toolID := "tool." + strings.TrimPrefix(name, "tool.")
	if !id.ValidTool(toolID) {
		toolID = "tool.NAME"
	}

	return cli.Fail(cli.ExitUsage, errors.New("--url requires --openapi; for an MCP server, use --mcp URL"),
		"to add a plain HTTP tool, which receives each call as a POST, run: "+
			`echo '{kind: http, description: "WHAT IT DOES", input_schema: {type: object}, config: {url: "URL"}}' | `+
			"agentos tools put "+toolID+" --file -")
}

func (f *importFlags) parse(a *cli.App) (*openapi.Document, error) {
	if urlScheme.MatchString(f.file) {
		return nil, cli.UsageError("--openapi must be a file; download the document first")
	}
	text, err := a.ReadAtMost(f.file, openapi.MaxSize+1)
	if err != nil {
		return nil, cli.UsageError("%v", err)
	}
	neighbour := func(name string) ([]byte, error) {
		name = filepath.Join(filepath.Dir(f.file), filepath.FromSlash(name))
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s is not a regular file", name)
		}
		return a.ReadAtMost(name, openapi.MaxSize+1)
	}
	if f.file == "-" {
		neighbour = nil
	}
	doc, err := openapi.Parse(filepath.Base(f.file), text, neighbour)
	if err != nil {
		return nil, cli.UsageError("%s: %s", cli.SourceName(f.file), cli.Escape(err.Error()))
	}
	return doc, nil
}

var urlScheme = regexp.MustCompile(`(?i)^https?://`)

// read parses the document, if there is one.
func (f *importFlags) read(a *cli.App, toolID string) (err error) {
	if f.file == "" {
		return nil
	}

	f.options.ToolID = toolID
	if f.doc, err = f.parse(a); err != nil {
		return err
	}
	if !id.ValidTool(toolID) {
		return cli.UsageError("the tool's name must contain only letters, digits, '.', '_' and '-'")
	}
	return nil
}

// apply changes the config of a REST tool, and imports the document if there is one. before is the stored tool, or nil.
func (f *importFlags) apply(cmd *cobra.Command, v, before *client.Tool) error {
	edit.SetMember(cmd, "url", &v.Config, "url", f.options.URL)
	edit.SetMember(cmd, "unchecked-body", &v.Config, "unchecked_body", f.options.UncheckedBody)
	edit.SetMember(cmd, "response-header", &v.Config, "response_headers", f.options.ResponseHeaders)
	if f.doc == nil {
		return nil
	}

	var edited rest.Config
	if err := json.Unmarshal(edit.WithMember(v.Config, "operations", nil), &edited); err != nil {
		return err
	}
	options, err := f.importOptions(&edited, before)
	if err != nil {
		return err
	}
	options.Bind = v.Bind

	result, err := f.doc.Import(options)
	if err != nil {
		return cli.UsageError("%s", cli.Escape(err.Error()))
	}

	f.warnings = nil
	for _, left := range result.LeftOut {
		f.warnings = append(f.warnings, left.Name+" is left out: "+left.Reason)
	}
	f.warnings = append(f.warnings, result.Warnings...)

	config := result.Config
	if len(config.Operations) == 0 {
		return cli.UsageError("no operation of %s can be imported", cli.SourceName(f.file))
	}
	if options.Stored != nil {
		config.Tools = f.keptSettings(&config, options.Stored, before)
	}

	config.Headers = edited.Headers
	config.OAuth = edited.OAuth
	config.TimeoutMS = edited.TimeoutMS
	v.Config, err = rawjson.Marshal(config)
	return err
}

// importOptions returns the options of an import into a config that the flags have edited.
func (f *importFlags) importOptions(edited *rest.Config, before *client.Tool) (openapi.Options, error) {
	o := f.options
	o.URL = edited.URL
	o.UncheckedBody = edited.UncheckedBody
	o.Headers = slices.Collect(maps.Keys(edited.Headers))
	if edited.OAuth != nil {
		o.Headers = append(o.Headers, "Authorization")
	}

	// Only nil keeps the stored names.
	for _, names := range []*[]string{&o.Omit, &o.HeaderArguments, &o.ResponseHeaders} {
		*names = edit.WithoutEmpty(*names)
	}

	switch {
	case !urlScheme.MatchString(o.URL) && f.doc.Server() != "":
		return o, cli.UsageError("--url must be the API's absolute base URL; the document names %.200q", f.doc.Server())
	case !urlScheme.MatchString(o.URL):
		return o, cli.UsageError("--url must be the API's absolute base URL")
	case before == nil || before.Kind != agent.KindREST:
		return o, nil
	}

	o.Basic = false // with --extend=false too, the tool keeps its arguments and their names
	err := json.Unmarshal(before.Config, &o.Stored)
	return o, err
}

func (f *importFlags) sayWarnings(a *cli.App) {
	for _, warning := range f.warnings {
		a.Say("warning: %s", cli.Escape(warning))
	}
}

// sayLostOperations names the operations of a REST tool that a new document lacks. before may be nil.
func sayLostOperations(a *cli.App, before, after *client.Tool) {
	if before == nil || before.Kind != agent.KindREST || after.Kind != agent.KindREST {
		return
	}

	for _, was := range before.Offers {
		if !slices.ContainsFunc(after.Offers, func(is client.OfferedTool) bool { return is.ID == was.ID }) {
			a.Say("warning: %s no longer offers %s, which this import lacks", after.ID, cli.Escape(was.ID))
		}
	}
}

// checkOffline makes those checks of a REST tool that need no node.
func checkOffline(v *client.Tool) error {
	t := &agent.Tool{Kind: v.Kind, Config: v.Config, Bind: v.Bind, AutoApprove: v.AutoApprove}
	if err := cmp.Or(t.Bind.Validate(), new(rest.Kind).Check(t), rule.CheckTool(t)); err != nil {
		return cli.UsageError("%s", cli.Escape(fault.Of(err).Message))
	}
	return nil
}

// keptSettings returns config.tools for an import that replaces before. The operations that remain keep
// their settings, except for approvals that the command turns off.
func (f *importFlags) keptSettings(is, was *rest.Config, before *client.Tool) map[string]tool.ServerTool {
	is.Tools = edit.Merged(is.Tools, nil)
	for _, o := range is.Operations {
		own := was.Tools[o.Name]
		same := func(old rest.Operation) bool { return old.Name == o.Name && old.Method == o.Method }
		if before.Approval == "never" && slices.ContainsFunc(was.Operations, same) {
			delete(is.Tools, o.Name) // the import's default is only for new operations
		}
		if own.Approval = cmp.Or(own.Approval, is.Tools[o.Name].Approval); f.options.NoApproval {
			own.Approval, own.SeparateApprover = "", nil
		}
		if own != (tool.ServerTool{}) {
			is.Tools[o.Name] = own
		}
	}
	return is.Tools
}

// restRows shows the operations of a REST tool, whose schemas would fill the screen. It returns false for any other tool.
func restRows(t *cli.Table, v *client.Tool) bool {
	var c rest.Config
	if v.Kind != agent.KindREST || len(v.Offers) == 0 || json.Unmarshal(v.Config, &c) != nil {
		return false
	}
	others := configMembers(v)
	delete(others, "operations")
	delete(others, "tools")
	t.Row("config", string(rawjson.MustMarshal(others)))
	for _, o := range c.Operations {
		path, _, _ := strings.Cut(o.Path, "{?")
		if cmp.Or(c.Tools[o.Name].Approval, v.Approval) == agent.Always {
			path += "  (needs approval)"
		}
		if slices.ContainsFunc(v.Offers, func(offer client.OfferedTool) bool { return offer.Name == o.Name }) {
			t.Row("offers", v.ID+"."+o.Name+"  "+o.Method+" "+path)
		}
	}
	leftOutRows(t, v)
	return true
}
