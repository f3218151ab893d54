package apply

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// source stands in a document for a value that is kept elsewhere.
type source struct {
	FromFile string `json:"from_file,omitempty"`
	FromEnv  string `json:"from_env,omitempty"`
}

// resolve replaces the sources in o by their values, and checks the result.
func (o *object) resolve(a *cli.App) (err error) {
	if o.definition, err = rewrite(o.definition, func(f *field) error { return o.resolveField(a, f) }); err != nil {
		return err
	}
	return o.check()
}

// resolveField resolves or refuses f if it is a source, and checks a secret.
func (o *object) resolveField(a *cli.App, f *field) error {
	path, secret := f.path, f.typ == secretField
	if name, isHeader := strings.CutPrefix(path, "config.headers."); isHeader && !httpguts.ValidHeaderFieldName(name) {
		return o.errorAt(path, "invalid header name; check for a missing space after the colon") // it may contain the value
	}
	switch takesText := secret || f.typ == urlField || f.typ == textField; {
	case takesText && f.value[0] == '{', f.typ == schemaField && f.isSource():
		if err := o.load(a, f); err != nil {
			return o.errorAt(path, "%v", err)
		}
	case !f.isSource():
	case f.typ == userData, strings.HasPrefix(path, "config") && !slices.Contains(toolKinds, o.definition.text("kind")):
		o.warnings = append(o.warnings, path+" is stored as written; from_file and from_env are not resolved there.")
	default:
		return o.errorAt(path, "%s must not use from_file or from_env; only a text, a whole schema, a URL or a secret can",
			cmp.Or(path, o.noun))
	}
	switch text := decoded[string](f.value); {
	case secret && text == "":
		return o.errorAt(path, "%s must be a non-empty string; quote the value, or use {from_env: NAME}", path)
	case secret && text == agent.ShownSecret:
		return o.errorAt(path, "%s is %s, the placeholder for a hidden secret; use {from_env: NAME} or {from_file: PATH}",
			path, agent.ShownSecret)
	}
	return nil
}

// toolKinds are the kinds whose config is known. That of an extension may have any key.
var toolKinds = []string{"http", "mcp", "rest", "a2a", "agent", "worker", "search"}

// load replaces the source f by its value.
func (o *object) load(a *cli.App, f *field) error {
	var s source
	secret, form := f.typ == secretField || f.typ == urlField, "string"
	if f.typ == schemaField {
		form = "schema"
	}
	if strictjson.DecodeKnown(f.value, &s) != nil || (s.FromFile == "") == (s.FromEnv == "") || s.FromEnv != "" && !secret {
		return fmt.Errorf("%s must be a %s or {from_file: PATH}; a secret or a URL may also be {from_env: NAME}", f.path, form)
	}
	text, err := s.read(a, filepath.Dir(o.file))
	if secret {
		text = strings.TrimSpace(text)
	}
	switch f.value = rawjson.Quote(text); {
	case err != nil:
	case strings.TrimSpace(text) == "":
		err = fmt.Errorf("%s is empty", s.FromFile+s.FromEnv)
	case f.typ == urlField:
		o.hidden = append(o.hidden, *f)
	case f.typ == schemaField:
		if err = o.parseSchema(f, s.FromFile, text); err != nil {
			err = fmt.Errorf("%s: %w", s.FromFile, err)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	return nil
}

// parseSchema sets f to the schema in a file's JSON or YAML text.
func (o *object) parseSchema(f *field, file, text string) error {
	documents, err := objectfile.Documents([]byte(text))
	if len(documents) == 1 {
		warnings, cut := documents[0].CheckTexts()
		if cut != nil {
			return cut
		}

		f.value, err = documents[0].JSON(nil)
		for _, warning := range warnings {
			o.warnings = append(o.warnings, file+": "+warning)
		}
	}
	if err == nil && (len(documents) != 1 || f.isSource()) {
		return errors.New("the file must contain one schema")
	}
	return err
}

// file returns the path of s's file. A relative one begins at dir.
func (s source) file(dir string) string {
	if file := filepath.FromSlash(s.FromFile); filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(dir, s.FromFile)
}

// read returns the text that s names. A relative path begins at dir.
func (s source) read(a *cli.App, dir string) (string, error) {
	if s.FromEnv != "" {
		text, ok := a.LookupEnv(s.FromEnv)
		if !ok {
			return "", fmt.Errorf("the environment variable %s isn't set", s.FromEnv)
		}
		return text, nil
	}
	file := s.file(dir)
	if file == "-" { // a file of that name, not standard input
		file = "./-"
	}
	text, err := a.ReadAtMost(file, maxObject+1)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("file %s not found", file)
	case err != nil:
		return "", err
	case len(text) > maxObject:
		return "", fmt.Errorf("%s is larger than %d MiB", file, maxObject>>20)
	}
	if text, err = textfile.Text(file, text); err == nil {
		err = textfile.Check(text)
	}
	return string(text), err
}
