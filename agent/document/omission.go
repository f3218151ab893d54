package document

import (
	"fmt"
	"slices"
	"strings"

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

// omit records a place, such as a sheet or an attachment, for a warning whose format has one %s.
func (s *splitter) omit(format, place string) {
	i := slices.IndexFunc(s.omissions, func(o omission) bool { return o.format == format })
	if i < 0 {
		i = len(s.omissions)
		s.omissions = append(s.omissions, omission{format: format})
	}

	place = oneLine(truncate.Text(place, maxTitle))
	switch o := &s.omissions[i]; {
	case slices.Contains(o.places, place):
	case len(o.places) < maxPlaces:
		o.places = append(o.places, place)
	default:
		o.more++
	}
}

// warnOfOmissions turns the recorded places into warnings.
func (s *splitter) warnOfOmissions() {
	for _, o := range s.omissions {
		places := strings.Join(o.places, ", ")
		if o.more > 0 {
			places += fmt.Sprintf(" and %d more", o.more)
		}
		s.warn(o.format, places)
	}
}
