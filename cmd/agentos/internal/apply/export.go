package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/tenancy"
)

func exportCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "export DIR", Short: "Write the tenant's agents, tools and other objects as files for apply",
		Long: `Write the tenant's rulesets, tools, agents, routes, schedules, webhooks and grants as files that "agentos apply"
reads. A grant has its offers; those to customers and departments are left out.
A node never returns a secret, so each is written as {from_env: NAME}. So is the URL of a tool or a webhook that
contains one. No file is overwritten.

"agentos tenants export" writes all of a tenant's data instead, including its runs.`,
		Example: "  agentos export desk", Args: cli.ExactArgs(1, "one directory"),
		RunE: a.Connected(cli.RoleTenantAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			stored, err := listWithGrants(cmd.Context(), c.With(client.Call{Consistency: client.Linearizable}))
			if err != nil {
				return err
			}
			e := &export{dir: args[0], taken: make(map[string]bool), Files: []string{}, Variables: []string{}}
			for _, o := range stored {
				if err := e.add(a, o); err != nil {
					return fmt.Errorf("%s: %w", o.name, err)
				}
				if o.all.text("paused_because") != "" {
					a.Say("warning: %s was paused by the node; it will be active when applied elsewhere", o.name)
				}
			}
			if err := e.write(); err != nil {
				return err
			}
			warnOfLocalOffers(cmd.Context(), a, c)
			warnOfDefaultRuleset(cmd.Context(), a, c)
			return e.print(a, len(stored))
		}),
	}
}

// warnOfDefaultRuleset names the tenant's default ruleset, which is a setting of the tenant and so in
// none of the files. It says nothing if the tenant can't be read.
func warnOfDefaultRuleset(ctx context.Context, a *cli.App, c *cli.Conn) {
	who, err := c.WhoAmI(ctx)
	if err != nil {
		return
	}

	_ = a.ReadTenantSettings(c, func(c *cli.Conn) error {
		t, err := c.GetTenant(ctx, who.Auth.TenantID)
		if err == nil && t.DefaultPolicyID != tenancy.DefaultPolicy {
			a.Say("warning: the default ruleset of %s is %s, but that setting is not exported; "+
				"set default_policy_id in any other tenant that gets these files", cli.Escape(t.ID), cli.Escape(t.DefaultPolicyID))
		}
		return err
	})
}

// export collects the files of an export.
type export struct {
	Files []string `json:"files"`
	// Variables are the environment variables that stand for secrets.
	Variables []string `json:"variables"`

	dir      string
	contents [][]byte        // of Files
	taken    map[string]bool // names of files and variables
}

// unique returns name, with a number if another differs from it only in case, as on some file systems it may not.
func (e *export) unique(name string) string {
	free := name
	for n := 2; e.taken[strings.ToLower(free)]; n++ {
		free = name + "_" + strconv.Itoa(n)
	}
	e.taken[strings.ToLower(free)] = true
	return free
}

func (e *export) addFile(path string, content []byte) {
	e.Files, e.contents = append(e.Files, filepath.Join(e.dir, path)), append(e.contents, content)
}

// add adds an object's file, and one for instructions of several lines.
func (e *export) add(a *cli.App, o storedObject) error {
	visible := strings.ReplaceAll(o.noun+"s/"+o.id, "/.", "/_.") // apply skips hidden files
	base := e.unique(filepath.FromSlash(visible))
	definition := slices.DeleteFunc(kindOf(o.noun).definition(o.all), func(m member) bool {
		isSchema := m.name == "input_schema" || m.name == "output_schema"
		hasDefault := o.noun == nounRoute && peerSettingsOff().find(m.name) != nil
		return slices.Contains([]string{"null", `""`, "{}", "false"}, string(m.value)) && !isSchema && !hasDefault
	})
	if pausedByPerson(o.noun, o.all) {
		definition = append(definition, pausedStatus()...)
	}

	definition, err := rewrite(definition, func(f *field) (err error) {
		switch text := decoded[string](f.value); {
		case f.holdsSecret():
			variable := e.variable(o.id, f.path)
			e.Variables = append(e.Variables, variable)
			f.value, err = json.Marshal(source{FromEnv: variable})
		case f.path == toolURL:
		case isOperationDescription(f.path): // links to an API's documentation look like tokens
		case hasSecretURL(text), f.typ == urlField && strings.Contains(text, "?"):
			a.Say("warning: %s: %s has a URL that may contain a secret; check it before you commit the file",
				o.name, cli.Escape(f.path))
		}
		return err
	})
	if err != nil {
		return err
	}
	instructions := definition.text("instructions")
	if read, err := textfile.Text("", []byte(instructions)); err == nil && string(read) == instructions && strings.Contains(instructions, "\n") {
		e.addFile(base+".md", read)
		definition.find("instructions").value, _ = json.Marshal(source{FromFile: filepath.Base(base) + ".md"})
	}
	text, err := objectfile.YAML(members{{o.noun, definition.encode()}}.encode())
	e.addFile(base+".yaml", text)
	return err
}

// holdsSecret reports whether an export writes a variable in place of f.
func (f *field) holdsSecret() bool {
	secretURL := f.typ == urlField && isSecretURL(f.path, decoded[string](f.value))
	return f.typ == secretField || secretURL
}

// variable returns a new name for the environment variable of an object's secret.
func (e *export) variable(objectID, path string) string {
	return e.unique(secretVariable(objectID, path))
}

// secretVariable returns the name of the variable for a secret. Different secrets can have the same.
func secretVariable(objectID, path string) string {
	short := strings.NewReplacer("config.headers.", "", "config.", "").Replace(path)
	return variableName(objectID + "_" + short)
}

func isOperationDescription(path string) bool {
	return strings.HasPrefix(path, "config.operations[") && strings.HasSuffix(path, ".description")
}

func variableName(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToUpper(text))
}

func (e *export) write() error {
	for _, file := range e.Files {
		if _, err := os.Lstat(file); err == nil {
			return cli.Fail(cli.ExitConflict, fmt.Errorf("%s already exists", file),
				"export to a new directory, or run agentos diff to compare the existing files with the server")
		}
	}
	if err := durable.MkdirAll(e.dir, 0o755); err != nil {
		return err
	}
	for i, file := range e.Files {
		if err := durable.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := durable.Write(file, e.contents[i], 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (e *export) print(a *cli.App, objects int) error {
	if a.Output == "json" {
		return a.PrintJSON(e)
	}
	for _, file := range e.Files {
		fmt.Fprintln(a.Out, cli.Escape(file))
	}
	a.Say("%d objects written to %s", objects, cli.Escape(e.dir))
	e.nameVariables(a)
	return nil
}

func (e *export) nameVariables(a *cli.App) {
	if len(e.Variables) > 0 {
		a.Say("before running diff or apply, set the secrets in these environment variables: %s", strings.Join(e.Variables, ", "))
	}
}

// PrintTool prints the file that an export would write for a tool, with variables for its secrets.
func PrintTool(a *cli.App, toolID string, t client.Tool) error {
	t.ID = toolID
	e := &export{taken: make(map[string]bool)}
	if err := e.add(a, storedObject{name: name{nounTool, toolID}, all: parseMembers(rawjson.MustMarshal(t))}); err != nil {
		return err
	}
	e.nameVariables(a)
	if a.Output != "json" {
		_, err := a.Out.Write(e.contents[0])
		return err
	}
	var file json.RawMessage
	if err := objectfile.Decode(e.contents[0], "", &file); err != nil {
		return err
	}
	return a.PrintJSON(file)
}
