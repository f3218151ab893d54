package document

import (
	"context"
	"errors"
	"strings"
)

// Text converts a file into one text, for a reader that gets the whole document. The text ends with a
// note for each thing that it lacks. An error tells the file's owner why the file can't be read.
func Text(ctx context.Context, name string, content []byte, o Options) (string, error) {
	d, err := convert(ctx, name, content, o, true)
	if err != nil {
		return "", err
	}
	if len(d.Passages) == 0 {
		return "", errors.New("the file has no text; save it as PDF if its pictures matter")
	}

	var parts []string
	for _, section := range d.Passages {
		parts = append(parts, section.Text)
	}
	for _, warning := range d.Warnings {
		parts = append(parts, "[Note on this file: "+warning+".]")
	}
	return strings.Join(parts, "\n\n"), nil
}
