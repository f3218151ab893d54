package objectfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	// hashtag matches a comment that is more likely a channel or a number, such as #ops or #1.
	hashtag     = regexp.MustCompile(`^#[\pL\pN]`)
	sentenceEnd = regexp.MustCompile(`[.!?。！？]$`)
)

// CheckTexts finds the lines on which YAML's syntax has cut off an unquoted sentence. It returns an error
// if that is all but certain, and otherwise warnings. Neither quotes the text, which may be a secret.
func (d Document) CheckTexts() (warnings []string, err error) {
	var walk func(n *yaml.Node)
	walk = func(n *yaml.Node) {
		for i, value := range n.Content {
			switch by, certain := cutBy(n, i); {
			case certain && err == nil:
				err = fmt.Errorf("the text on line %d is cut off at %q, and must be quoted", value.Line, by)
			case by != "":
				warnings = append(warnings, fmt.Sprintf("The text on line %d is cut off at %q; quote it.", value.Line, by))
			}
			walk(value)
		}
	}
	walk(d.node)
	return warnings, err
}

// cutBy returns the character that has probably cut off the i-th child of n, or "".
func cutBy(n *yaml.Node, i int) (by string, certain bool) {
	value, isMember := n.Content[i], n.Kind == yaml.MappingNode
	if value.Kind != yaml.ScalarNode || value.Style != 0 || isMember && i%2 == 0 {
		return "", false
	}
	comment := value.LineComment
	prose := isMember && slices.Contains([]string{"instructions", "description", "text"}, n.Content[i-1].Value)
	if prose && comment == "" { // the key has the comment of an empty value
		comment = n.Content[i-1].LineComment
	}
	switch {
	case hashtag.MatchString(comment) && (prose || strings.Contains(value.Value, " ") || comment[1] <= '9'),
		prose && comment != "" && !sentenceEnd.MatchString(value.Value):
		return "#", prose && hashtag.MatchString(comment) && !sentenceEnd.MatchString(value.Value)
	case isMember && n.Style&yaml.FlowStyle != 0 && value.Value != "" && i+2 < len(n.Content):
		key, next := n.Content[i+1], n.Content[i+2] // the rest of the sentence becomes a key
		if key.Style == 0 && (next.ShortTag() == "!!null" && next.Value == "" || prose && strings.Contains(key.Value, " ")) {
			return ",", prose
		}
	}
	return "", false
}
