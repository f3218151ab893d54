package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// Sources are the places that settings are read from, in order of precedence: the first that has a setting wins.
type Sources struct {
	// Flags holds the command-line flags by name.
	Flags map[string]string
	// Env looks up an environment variable; nil means os.LookupEnv.
	Env func(string) (string, bool)
	// EnvFile holds variables that apply where the environment has none; nil for none.
	EnvFile map[string]string
	// File is the path of the YAML file; "" for none.
	File string
}

// Config is the result of loading the sources.
type Config struct {
	Options Options
	// From holds the source of each setting's value: flag, environment, environment file, file, or default.
	From map[string]string
}

// Load reads the settings from the sources. It returns all errors joined, including those for unknown keys in the file.
func Load(s Sources) (*Config, error) {
	if s.Env == nil {
		s.Env = os.LookupEnv
	}
	file, err := readFile(s.File)
	if err != nil {
		return nil, err
	}
	c := &Config{From: make(map[string]string, len(table))}
	var faults []error
	for _, set := range table {
		value, from := "", "default"
		if v, ok := file[Key(set.Name)]; ok {
			value, from = v, "file "+s.File
		}
		if v, ok := s.EnvFile[EnvName(set.Name)]; ok && v != "" {
			value, from = v, "environment file, "+EnvName(set.Name)
		}
		if v, ok := s.Env(EnvName(set.Name)); ok && v != "" {
			value, from = v, "environment, "+EnvName(set.Name)
		}
		if v, ok := s.Flags[set.Name]; ok {
			value, from = v, "flag --"+set.Name
		}
		c.From[set.Name] = from
		if from == "default" {
			continue
		}
		if err := set.Set(&c.Options, value); err != nil {
			faults = append(faults, fmt.Errorf("%w (from %s)", err, from))
		}
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	c.Options = c.Options.withDefaults()
	return c, nil
}

// readFile returns the values of the YAML file by key, in the notation of flags.
func readFile(name string) (map[string]string, error) {
	if name == "" {
		return nil, nil
	}
	raw, err := textfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("failed to read the configuration file: %w", err)
	}
	if err := textfile.Check(raw); err != nil {
		return nil, fmt.Errorf("invalid configuration file %s: %w", name, err)
	}
	values, err := parseYAML(raw)
	if err != nil {
		return nil, fmt.Errorf("invalid configuration file %s: %w", name, err)
	}
	return values, nil
}

func parseYAML(raw []byte) (map[string]string, error) {
	d := yaml.NewDecoder(bytes.NewReader(raw))
	var doc yaml.Node
	if err := d.Decode(&doc); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, objectfile.Unreadable(raw, err)
	}
	if err := d.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, errors.New("the file must contain only one YAML document")
	}
	if doc.Kind != yaml.DocumentNode || len(doc.Content) != 1 || doc.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("the file must be a YAML mapping of keys to values")
	}
	var known []string
	for _, s := range table {
		known = append(known, Key(s.Name))
	}
	values := make(map[string]string)
	var faults []error
	pairs := doc.Content[0].Content
	for i := 0; i+1 < len(pairs); i += 2 {
		key, value := pairs[i], pairs[i+1]
		v, err := scalar(value)
		switch _, twice := values[key.Value]; {
		case !slices.Contains(known, key.Value):
			problem := fmt.Sprintf("line %d: unknown key %q", key.Line, key.Value)
			if meant := strictjson.Nearest(key.Value, known); meant != "" {
				problem += fmt.Sprintf("; did you mean %q?", meant)
			}
			faults = append(faults, errors.New(problem))
		case twice:
			faults = append(faults, fmt.Errorf("line %d: duplicate key %q", key.Line, key.Value))
		case err != nil:
			faults = append(faults, fmt.Errorf("line %d: key %q: %w", value.Line, key.Value, err))
		default:
			values[key.Value] = v
		}
	}
	return values, errors.Join(faults...)
}

func scalar(n *yaml.Node) (string, error) {
	switch n.Kind {
	case yaml.ScalarNode:
		if n.Tag == "!!null" {
			return "", errors.New("a value is required")
		}
		return n.Value, nil
	case yaml.SequenceNode:
		var parts []string
		for _, item := range n.Content {
			if item.Kind != yaml.ScalarNode || strings.Contains(item.Value, ",") {
				return "", errors.New("must be a list of scalars")
			}
			parts = append(parts, item.Value)
		}
		return strings.Join(parts, ","), nil
	}
	return "", errors.New("must be a scalar or a list of scalars")
}

// YAML writes the settings as a configuration file, each with its source. Secrets are omitted.
func (c *Config) YAML(w io.Writer) error {
	group := ""
	for _, s := range table {
		if s.Group != group {
			group = s.Group
			if _, err := fmt.Fprintf(w, "\n# %s\n", group); err != nil {
				return err
			}
		}
		value, err := yamlValue(s, &c.Options)
		if err != nil {
			return err
		}
		line := fmt.Sprintf("%s: %s", Key(s.Name), value)
		if s.isZero(&c.Options) {
			line = "# " + line
		}
		if _, err := fmt.Fprintf(w, "%s # %s\n", line, c.From[s.Name]); err != nil {
			return err
		}
	}
	return nil
}

func yamlValue(s Setting, o *Options) (string, error) {
	if s.Secret && !s.isZero(o) {
		return "'(not shown)'", nil
	}
	v := s.plain(o)
	if list, ok := v.([]string); ok { // on one line
		quoted := make([]string, len(list))
		for i, item := range list {
			quoted[i] = strconv.Quote(item)
		}
		return "[" + strings.Join(quoted, ", ") + "]", nil
	}
	raw, err := yaml.Marshal(v)
	return strings.TrimSpace(string(raw)), err
}

// JSON returns the settings by key, each with its source. Secrets are omitted.
func (c *Config) JSON() map[string]any {
	type entry struct {
		Value any    `json:"value"`
		From  string `json:"from"`
	}
	out := make(map[string]any, len(table))
	for _, s := range table {
		e := entry{Value: s.plain(&c.Options), From: c.From[s.Name]}
		if s.Secret {
			e.Value = nil
		}
		out[Key(s.Name)] = e
	}
	return out
}

// ReadEnvFile reads NAME=VALUE lines. It skips empty lines and comments, which begin with # at the start of a line or after white
// space, and removes quotes around a value; a # between quotes belongs to the value. A missing file counts as empty.
func ReadEnvFile(name string) (map[string]string, error) {
	raw, err := textfile.Read(name)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	vars := make(map[string]string)
	number := 0
	for line := range strings.Lines(string(raw)) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, value, ok := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" || strings.ContainsAny(key, " \t\"'") {
			return nil, fmt.Errorf("%s:%d: the line must have the form NAME=VALUE", name, number)
		}
		value = envValue(value)
		if err := textfile.Check([]byte(value)); err != nil {
			return nil, fmt.Errorf("%s:%d: the value of %s is not UTF-8; save the file as UTF-8", name, number, key)
		}
		vars[key] = value
	}
	return vars, nil
}

// envValue returns the value in the text after a variable's "=".
func envValue(text string) string {
	value := strings.TrimSpace(text)
	if value != "" && (value[0] == '"' || value[0] == '\'') {
		if inside, after, closed := strings.Cut(value[1:], value[:1]); closed {
			if after = strings.TrimSpace(after); after == "" || after[0] == '#' {
				return inside
			}
		}
	}
	space := false
	for i, r := range text {
		if r == '#' && space {
			text = text[:i]
			break
		}
		space = unicode.IsSpace(r)
	}
	value = strings.TrimSpace(text)
	if n := len(value); n >= 2 && (value[0] == '"' || value[0] == '\'') && value[n-1] == value[0] {
		value = value[1 : n-1]
	}
	return value
}
