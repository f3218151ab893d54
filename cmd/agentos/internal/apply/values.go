package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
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
	if m := o.definition.find("instructions"); m != nil && o.noun == nounAgent {
		if m.value, err = o.value(a, m.name, m.value, false); err != nil {
			return err
		}
	}
	err = rewriteSecrets(o.noun, o.definition, func(path string, raw json.RawMessage) (json.RawMessage, error) {
		if path == urlPath(o.noun) {
			if o.secretURL = raw[0] == '{'; !o.secretURL {
				return raw, nil
			}
		}
		return o.value(a, path, raw, true)
	})
	if err != nil {
		return err
	}
	return o.check()
}

// value returns the value of the member at path, which may be a source.
func (o *object) value(a *cli.App, path string, raw json.RawMessage, secret bool) (json.RawMessage, error) {
	if name, isHeader := strings.CutPrefix(path, "config.headers."); isHeader && !httpguts.ValidHeaderFieldName(name) {
		return nil, o.errorAt(path, "invalid header name; check for a missing space after the colon") // it may contain the value
	}
	if secret && raw[0] != '{' && decoded[string](raw) == "" {
		return nil, o.errorAt(path, "%s must be a non-empty string; quote the value, or use {from_env: NAME}", path)
	}
	if raw[0] == '{' {
		var s source
		if strictjson.DecodeKnown(raw, &s) != nil || (s.FromFile == "") == (s.FromEnv == "") || s.FromEnv != "" && !secret {
			return nil, o.errorAt(path, "%s must be a string or {from_file: PATH}; a secret may also be {from_env: NAME}", path)
		}
		text, err := s.read(a, filepath.Dir(o.file))
		if secret {
			text = strings.TrimSpace(text)
		}
		if err == nil && strings.TrimSpace(text) == "" {
			err = fmt.Errorf("%s is empty", s.FromFile+s.FromEnv)
		}
		if err != nil {
			return nil, o.errorAt(path, "%s: %v", path, err)
		}
		raw = rawjson.Quote(text)
	}
	if secret && decoded[string](raw) == agent.ShownSecret {
		return nil, o.errorAt(path, "%s is %s, the placeholder for a hidden secret; use {from_env: NAME} or {from_file: PATH}",
			path, agent.ShownSecret)
	}
	return raw, nil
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
	file := filepath.FromSlash(s.FromFile)
	if !filepath.IsAbs(file) {
		file = filepath.Join(dir, file)
	}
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

// rewriteSecrets replaces each field of a definition that may be a secret by what rewrite returns for
// it: the URL, and those that agent.RedactConfig masks.
func rewriteSecrets(
	noun string, definition members, rewrite func(path string, raw json.RawMessage) (json.RawMessage, error),
) error {
	var walk func(m *member, path string) error
	walk = func(m *member, path string) (err error) {
		switch {
		case path == urlPath(noun),
			path == "config.signing_secret", path == "config.oauth.client_secret", path == "config.oauth.private_key",
			strings.HasPrefix(path, "config.headers."):
			m.value, err = rewrite(path, m.value)
		case path == "config", path == "config.headers", path == "config.oauth":
			inner := parseMembers(m.value)
			for i := 0; i < len(inner) && err == nil; i++ {
				err = walk(&inner[i], path+"."+inner[i].name)
			}
			if inner != nil {
				m.value = inner.encode()
			}
		}
		return err
	}
	if top, _, _ := strings.Cut(urlPath(noun), "."); top != "" && definition.find(top) != nil {
		return walk(definition.find(top), top)
	}
	return nil
}
