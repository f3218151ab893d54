package passage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/internal/truncate"
)

// maxPlaces is the number of places that one warning names.
const maxPlaces = 10

// omission collects the places that lack the same thing, so that they share one warning.
type omission struct {
	format string
	places []string
	more   int
}

// Omit records a place, such as a sheet or an attachment, for a warning whose format has one %s.
func (s *Splitter) Omit(format, place string) {
	i := slices.IndexFunc(s.omissions, func(o omission) bool { return o.format == format })
	if i < 0 {
		i = len(s.omissions)
		s.omissions = append(s.omissions, omission{format: format})
	}

	place = inline.OneLine(truncate.Text(place, MaxTitle))
	switch o := &s.omissions[i]; {
	case slices.Contains(o.places, place):
	case len(o.places) < maxPlaces:
		o.places = append(o.places, place)
	default:
		o.more++
	}
}

// ClearOmissions forgets the recorded places, before a file is read in another format.
func (s *Splitter) ClearOmissions() { s.omissions = nil }

// warnOfOmissions turns the recorded places into warnings.
func (s *Splitter) warnOfOmissions() {
	for _, o := range s.omissions {
		places := strings.Join(o.places, ", ")
		if o.more > 0 {
			places += fmt.Sprintf(" and %d more", o.more)
		}
		s.Warn(o.format, places)
	}
}
