package machine

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// Settings are a node's settings in the notation of flags, by the flag's name.
type Settings map[string]string

// Over returns the settings of both; those of s win.
func (s Settings) Over(defaults Settings) Settings {
	all := Settings{}
	maps.Copy(all, defaults)
	maps.Copy(all, s)
	return all
}

// Options returns what a node makes of the settings. They are not validated.
func (s Settings) Options() (node.Options, error) {
	config, err := node.Load(node.Sources{Flags: s, Env: noEnvironment})
	if err != nil {
		return node.Options{}, err
	}
	return config.Options, nil
}

// noEnvironment hides the command's variables, which the node's service doesn't have.
func noEnvironment(string) (string, bool) { return "", false }

// Settings returns the settings that are in the node's file, and none if there is no file.
func (m *Machine) Settings() (Settings, error) {
	all := Settings{}

	_, err := m.Read(filepath.Base(m.Config))
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err != nil {
		return nil, err
	}

	config, err := node.Load(node.Sources{File: m.Config, Env: noEnvironment})
	if err != nil {
		return nil, err
	}

	for _, s := range node.Settings() {
		if config.From[s.Name] != "default" {
			all[s.Name] = s.Value(&config.Options)
		}
	}
	return all, nil
}

// PutSettings adds settings to the node's file, or replaces their values. Other settings and comments
// stay. A file that has these values already is left as it is.
func (m *Machine) PutSettings(wanted Settings) error {
	present, err := m.Settings()
	if err != nil || maps.Equal(wanted.Over(present), present) {
		return err
	}

	name := filepath.Base(m.Config)
	text, err := m.Read(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if text, err = textfile.Text(m.Config, text); err != nil {
		return err
	}

	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return fmt.Errorf("%s: %w", m.Config, err)
	}
	if len(doc.Content) == 0 { // the parser drops the comments of a file without settings
		doc = yaml.Node{Kind: yaml.DocumentNode, HeadComment: string(bytes.TrimSpace(text))}
		doc.Content = []*yaml.Node{{Kind: yaml.MappingNode}}
	}

	for _, s := range node.Settings() {
		value, isWanted := wanted[s.Name]
		old, isPresent := present[s.Name]
		differs := !isPresent || old != value
		if isWanted && differs {
			put(doc.Content[0], node.Key(s.Name), valueNode(s, value))
		}
	}

	text, err = yaml.Marshal(&doc)
	if err != nil {
		return fmt.Errorf("%s: %w", m.Config, err)
	}
	return m.Write(name, text, Node)
}

func put(mapping *yaml.Node, key string, value *yaml.Node) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			value.LineComment = mapping.Content[i+1].LineComment
			mapping.Content[i+1] = value
			return
		}
	}
	mapping.Content = append(mapping.Content, stringNode(key), value)
}

func valueNode(s node.Setting, value string) *yaml.Node {
	switch s.Kind() {
	case node.KindString:
		return stringNode(value)
	case node.KindList:
		list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for item := range strings.SplitSeq(value, ",") {
			list.Content = append(list.Content, stringNode(item))
		}
		return list
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: value}
}

func stringNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}
