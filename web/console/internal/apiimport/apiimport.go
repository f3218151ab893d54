// Package apiimport has the console's form that makes a tool from an OpenAPI file.
//
// The form is sent twice with the file: to list the operations, and to import the chosen ones. No node
// stores the file in between.
package apiimport

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/tool/rest/openapi"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

const (
	maxListed = 2000
	// maxPreselected is the most operations that are all chosen at first.
	maxPreselected = 20
)

// Group returns the page.
func Group(converters *ui.Converters) ui.Group {
	return ui.Group{Routes: []ui.Route{
		{Pattern: "/tools/import", Uploads: true, Serve: func(q *ui.Request) error { return serve(q, converters) }},
	}}
}

type settings struct {
	ToolID     string            `json:"tool_id"`
	URL        string            `json:"url"`
	Headers    map[string]string `json:"headers,omitempty"`
	Operations []string          `json:"operations"`
	NoApproval bool              `json:"no_approval"`

	UncheckedBody   bool     `json:"unchecked_body"`
	Omit            []string `json:"omit,omitempty"`
	HeaderArguments []string `json:"header_arguments,omitempty"`
	ResponseHeaders []string `json:"response_headers,omitempty"`
}

func serve(q *ui.Request, converters *ui.Converters) error {
	if err := q.Need("tools:write"); err != nil {
		return err
	}
	p := &ui.FormPage{
		Title: "Import a REST API", Button: "Continue", Parent: "New tool", ParentPath: ui.NewPath("tools"),
		Intro: "The operations that you choose become tools for your agents.",
		Fields: form.Fields{{
			Name: "file", Label: "OpenAPI file", Kind: form.File, Required: true,
			Hint: "Version 2.0, 3.0 or 3.1, in JSON or YAML, up to 16 MiB.",
		}},
	}
	if q.PostForm == nil {
		return ui.Form(q, p, settings{}, nil)
	}
	var doc *openapi.Document
	_, err := q.API.Tools().Page(q.Context(), "", 1)
	if err == nil {
		err = converters.Run(q, func(_ context.Context, files []ui.Upload) (err error) {
			doc, err = parse(files[0])
			return err
		})
	}
	if err == nil {
		return choose(q, p, doc)
	}
	if q.PostForm.Has("url") {
		addFields(p, "", form.Options(q.PostForm["operations"]...))
	}
	return q.ShowForm(p, err)
}

func parse(file ui.Upload) (*openapi.Document, error) {
	doc, err := openapi.ParseUpload(file.Name, file.Content)
	if err != nil {
		return nil, fault.Invalid("file", "%s: %v.", file.Name, err)
	}
	if n := len(doc.Operations); n == 0 || n > maxListed {
		return nil, fault.Invalid("file", "The file must have 1 to %d operations, but has %d.", maxListed, n)
	}
	return doc, nil
}

// choose serves the second step.
func choose(q *ui.Request, p *ui.FormPage, doc *openapi.Document) error {
	var options []form.Option
	for _, o := range doc.Operations {
		options = append(options, form.Option{Value: o.ID, Label: fmt.Sprintf("%s %.200s %.200s", o.Method, o.Path, o.Summary)})
	}
	if addFields(p, doc.Server(), options); q.PostForm.Has("url") {
		return ui.Form(q, p, settings{}, func(s settings) error { return save(q, doc, s) })
	}
	for i := 0; i < len(options) && len(options) <= maxPreselected; i++ {
		q.PostForm.Add("operations", options[i].Value)
	}
	return q.ShowForm(p, nil)
}

// addFields only mentions the file's server, because a file must not decide where credentials are sent.
func addFields(p *ui.FormPage, server string, operations []form.Option) {
	if server != "" {
		server = fmt.Sprintf("The OpenAPI file suggests this URL: %.200s", server)
	}
	p.Button, p.Fields = "Import", append(p.Fields, form.Fields{
		{Name: "tool_id", Label: "Tool ID", Placeholder: "tool.shop", Required: true},
		{Name: "url", Label: "Base URL", Placeholder: "https://", Hint: server, Required: true},
		objectform.Headers("headers"),
		{
			Name: "operations", Label: "Operations to import", Kind: form.Checks, Options: operations, Required: true,
			Hint: "Choose up to 128 operations.",
		},
		{Name: "no_approval", Label: "Allow operations that change data to run without human approval", Kind: form.Flag},
		objectform.UncheckedBody("unchecked_body"),
		{
			Name: "omit", Label: "Parameters to omit", Kind: form.Words, Advanced: true,
			Hint: "These parameters are removed from every operation, for example a token that a header already supplies. " +
				"Separate the names with commas. Import warnings refer to this setting as --omit.",
		},
		{
			Name: "header_arguments", Label: "Request headers that the model may set", Kind: form.Words, Advanced: true,
			Hint: "Enter header names such as If-Match, separated by commas. " +
				"Import warnings refer to this setting as --header-argument.",
		},
		objectform.ResponseHeaders("response_headers"),
	}...)
}

func save(q *ui.Request, doc *openapi.Document, s settings) error {
	toolID := "tool." + strings.TrimPrefix(s.ToolID, "tool.")
	if !id.ValidTool(toolID) {
		return fault.Invalid("tool_id", "The ID must have only letters, digits, '.', '_' and '-'.")
	}
	if _, err := q.API.GetTool(q.Probe(), toolID); err == nil {
		return fault.New(fault.Conflict, "The ID must be new; %s already exists.", toolID).With("field", "tool_id")
	}

	options := openapi.Options{
		ToolID: toolID, URL: s.URL, Headers: slices.Collect(maps.Keys(s.Headers)), Operations: s.Operations, NoApproval: s.NoApproval,
		UncheckedBody: s.UncheckedBody, Omit: s.Omit, HeaderArguments: s.HeaderArguments, ResponseHeaders: s.ResponseHeaders,
	}
	result, err := doc.Import(options)
	if err != nil {
		return fault.Invalid("operations", "The import failed: %v.", err)
	}
	notes := []string{"Imported " + ui.Plural(len(result.Config.Operations), "operation") + "."}
	for _, left := range result.LeftOut {
		notes = append(notes, left.Name+" was not imported: "+left.Reason+".")
	}
	if len(result.Config.Operations) == 0 {
		return fault.Invalid("operations", "%s", strings.Join(notes, " "))
	}

	config := result.Config
	config.Headers = s.Headers
	t := client.Tool{Kind: "rest"}
	if t.Config, err = rawjson.Marshal(config); err != nil {
		return err
	}

	var answer client.Answer
	if _, err := q.API.With(client.Call{IfNoneMatch: "*", Answer: &answer}).PutTool(q.Context(), toolID, t); err != nil {
		return err
	}
	return q.Open(ui.Path("tools", toolID), slices.Concat(notes, result.Warnings, answer.Warnings())...)
}
