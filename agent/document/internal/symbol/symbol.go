package symbol

import (
	"strings"
	"unicode"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// Area is where Office puts the 256 characters of a symbol font in Unicode's private use area.
const Area = 0xf000

var (
	// The characters of the font Symbol, from the codes 0x20 and 0xa0.
	symbolLow  = []rune(" !∀#∃%&∋()∗+,−./0123456789:;<=>?≅ΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ[∴]⊥_‾αβχδεφγηιϕκλμνοπθρστυϖωξψζ{|}∼")
	symbolHigh = []rune("€ϒ′≤⁄∞ƒ♣♦♥♠↔←↑→↓°±″≥×∝∂•÷≠≡≈…⏐⎯↵ℵℑℜ℘⊗⊕∅∩∪⊃⊇⊄⊂⊆∈∉∠∇®©™∏√⋅¬∧∨⇔⇐⇑⇒⇓◊⟨®©™∑")

	// dingbats has the boxes, ticks, bullets and arrows of the fonts that consist of pictures.
	dingbats = map[string]map[rune]string{
		"wingdings": {
			0x4a: "☺", 0x4c: "☹", 0x6c: "●", 0x6e: "■",
			0x6f: inline.EmptyBox, 0x71: inline.EmptyBox, 0x72: inline.EmptyBox, 0x78: inline.TickedBox,
			0xa7: "▪", 0xa8: inline.EmptyBox, 0xd8: "➢", 0xdf: "←", 0xe0: "→", 0xe1: "↑", 0xe2: "↓", 0xe8: "→",
			0xfb: "✗", 0xfc: "✓", 0xfd: inline.TickedBox, 0xfe: inline.TickedBox,
		},
		"wingdings 2": {
			0x4f: "✗", 0x50: "✓", 0x52: inline.TickedBox, 0x53: inline.TickedBox, 0x54: inline.TickedBox, 0xa3: inline.EmptyBox,
		},
		"wingdings 3": {},
		"webdings":    {0x61: "✓", 0x63: inline.EmptyBox, 0x72: "✗"},
	}
)

// IsFont reports whether a name belongs to a known symbol font.
func IsFont(font string) bool {
	return strings.EqualFold(font, "symbol") || dingbats[strings.ToLower(font)] != nil
}

// InArea reports whether a character is among the 256 characters that begin at Area.
func InArea(r rune) bool { return r&^0xff == Area }

// Lookup returns what a symbol font shows for a character, or "" if that is unknown.
func Lookup(font string, r rune) string {
	code := int(r & 0xff)
	switch {
	case !strings.EqualFold(font, "symbol"):
		return dingbats[strings.ToLower(font)][r&0xff]
	case code >= 0x20 && code < 0x20+len(symbolLow):
		return string(symbolLow[code-0x20])
	case code >= 0xa0 && code < 0xa0+len(symbolHigh):
		return string(symbolHigh[code-0xa0])
	}
	return ""
}

// Decode returns the characters that a text shows in a font: in Symbol, the "m" of "5 mg" is a "μ".
func Decode(s *passage.Splitter, font, text string) string {
	font = font[:min(len(font), 32)] // it is looked up for each character, and the known names are shorter
	isSymbolic := IsFont(font)
	if !isSymbolic && !strings.ContainsFunc(text, InArea) {
		return text
	}

	var shown strings.Builder
	for _, r := range text {
		isCode := isSymbolic && r <= 0xff && !unicode.IsSpace(r)
		if !isCode && !InArea(r) {
			shown.WriteRune(r)
		} else if known := Lookup(font, r); known != "" {
			shown.WriteString(known)
		} else {
			shown.WriteRune(unicode.ReplacementChar)
			s.Warn("some characters of a symbol font can't be read, and are stored as \ufffd")
		}
	}
	return shown.String()
}
