package production

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// lines returns the lines on which the answers stand in a text: organization, nodes.ID, names[0]. It knows none of a text that isn't YAML;
// JSON is.
func lines(text []byte) map[string]int {
	at := map[string]int{}
	var doc yaml.Node
	if yaml.Unmarshal(text, &doc) != nil || len(doc.Content) == 0 {
		return at
	}
	var note func(prefix string, n *yaml.Node)
	note = func(prefix string, n *yaml.Node) {
		at[prefix] = n.Line
		switch n.Kind {
		case yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				name := n.Content[i].Value
				if prefix != "" {
					name = prefix + "." + name
				}
				note(name, n.Content[i+1])
				at[name] = n.Content[i].Line
			}
		case yaml.SequenceNode:
			for i, item := range n.Content {
				note(fmt.Sprintf("%s[%d]", prefix, i), item)
			}
		}
	}
	root := doc.Content[0]
	if root.Kind == yaml.MappingNode && len(root.Content) == 2 && root.Content[0].Value == noun {
		root = root.Content[1]
	}
	note("", root)
	return at
}
