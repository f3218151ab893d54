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
	// uncheckedNamed says that the command has --unchecked-body, with either value.
	uncheckedNamed bool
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
	if f.file == "" && cmd.Flags().Changed("url") {
		return errURLAlone(cmd.Flags().Arg(0))
	}
	if f.file == "" {
		return refuseFlags(cmd, "requires --openapi", "operation", "tag", "no-approval", "print",
			"unchecked-body", "omit", "header-argument", "response-header", "extend")
	}

	f.uncheckedNamed = cmd.Flags().Changed("unchecked-body")
	f.options.Basic = cmd.Flags().Changed("extend") && !f.options.Extend
	if f.options.NoApproval && v.Approval == agent.Always {
		return cli.UsageError("--no-approval can't be used with --approval always")
	} else if f.options.NoApproval || v.Approval == "never" {
		f.options.NoApproval, v.Approval = true, "never"
	}
	return refuseFlags(cmd, "can't be used with --openapi", "mcp", "queue", "agent", "send-caller")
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

// read parses the document, and completes the options.
func (f *importFlags) read(a *cli.App, toolID string, server serverConfig) (err error) {
	o := &f.options
	o.ToolID = toolID
	o.Headers = slices.Collect(maps.Keys(server.Headers))
	if server.OAuth != nil {
		o.Headers = append(o.Headers, "Authorization")
	}

	f.doc, err = f.parse(a)
	switch {
	case err != nil:
		return err
	case !id.ValidTool(toolID):
		return cli.UsageError("the tool's name must contain only letters, digits, '.', '_' and '-'")
	case !urlScheme.MatchString(o.URL) && f.doc.Server() != "":
		return cli.UsageError("--url must be the API's absolute base URL; the document names %.200q", f.doc.Server())
	case !urlScheme.MatchString(o.URL):
		return cli.UsageError("--url must be the API's absolute base URL")
	}
	return nil
}

// importTool converts the document for a tool that replaces before, which may be nil, and passes
// the tool to save. It does so a second time if the cluster accepts only a basic import.
func (o *addFlags) importTool(a *cli.App, v client.Tool, before *client.Tool, save func(client.Tool) error) error {
	options := o.api.options
	options.Bind = v.Bind
	if before != nil && before.Kind == agent.KindREST {
		if err := json.Unmarshal(before.Config, &options.Stored); err != nil {
			return err
		}
		if len(v.Bind) == 0 {
			options.Bind = before.Bind
		}
		if options.Stored != nil && !o.api.uncheckedNamed {
			options.UncheckedBody = options.Stored.UncheckedBody
		}
		options.Basic = false // with --extend=false too, the tool keeps its arguments and their names
	}

	result, err := o.api.doc.Import(options)
	if err != nil {
		return cli.UsageError("%s", cli.Escape(err.Error()))
	}
	err = o.saveImport(v, result.Config, save)

	for _, left := range result.LeftOut {
		a.Say("warning: %s is left out: %s", cli.Escape(left.Name), cli.Escape(left.Reason))
	}
	for _, warning := range result.Warnings {
		a.Say("warning: %s", cli.Escape(warning))
	}
	return err
}

// saveImport passes v to save, with the config of an import.
func (o *addFlags) saveImport(v client.Tool, c rest.Config, save func(client.Tool) error) (err error) {
	if len(c.Operations) == 0 {
		return cli.UsageError("no operation of %s can be imported", cli.SourceName(o.api.file))
	}

	c.Headers, c.OAuth, c.TimeoutMS = o.server.Headers, o.server.OAuth, o.server.TimeoutMS
	if v.Config, err = rawjson.Marshal(c); err != nil {
		return err
	}
	return save(v)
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
func keptSettings(v, before *client.Tool) (json.RawMessage, error) {
	var was rest.Config
	is := rest.Config{Tools: make(map[string]tool.ServerTool)}
	if err := cmp.Or(json.Unmarshal(before.Config, &was), json.Unmarshal(v.Config, &is)); err != nil {
		return nil, err
	}
	for _, o := range is.Operations {
		own := was.Tools[o.Name]
		same := func(old rest.Operation) bool { return old.Name == o.Name && old.Method == o.Method }
		if before.Approval == "never" && slices.ContainsFunc(was.Operations, same) {
			delete(is.Tools, o.Name) // the import's default is only for new operations
		}
		if own.Approval = cmp.Or(own.Approval, is.Tools[o.Name].Approval); v.Approval == "never" {
			own.Approval, own.SeparateApprover = "", nil
		}
		if own != (tool.ServerTool{}) {
			is.Tools[o.Name] = own
		}
	}
	return json.Marshal(is.Tools)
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
