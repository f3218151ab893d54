package document

import (
	"strings"
	"unicode"
)

// symbolArea is where Office puts the 256 characters of a symbol font in Unicode's private use area.
const symbolArea = 0xf000

var (
	// The characters of the font Symbol, from the codes 0x20 and 0xa0.
	symbolLow  = []rune(" !∀#∃%&∋()∗+,−./0123456789:;<=>?≅ΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ[∴]⊥_‾αβχδεφγηιϕκλμνοπθρστυϖωξψζ{|}∼")
	symbolHigh = []rune("€ϒ′≤⁄∞ƒ♣♦♥♠↔←↑→↓°±″≥×∝∂•÷≠≡≈…⏐⎯↵ℵℑℜ℘⊗⊕∅∩∪⊃⊇⊄⊂⊆∈∉∠∇®©™∏√⋅¬∧∨⇔⇐⇑⇒⇓◊⟨®©™∑")

	// dingbats has the boxes, ticks, bullets and arrows of the fonts that consist of pictures.
	dingbats = map[string]map[rune]string{
		"wingdings": {
			0x4a: "☺", 0x4c: "☹", 0x6c: "●", 0x6e: "■", 0x6f: emptyBox, 0x71: emptyBox, 0x72: emptyBox, 0x78: tickedBox,
			0xa7: "▪", 0xa8: emptyBox, 0xd8: "➢", 0xdf: "←", 0xe0: "→", 0xe1: "↑", 0xe2: "↓", 0xe8: "→",
			0xfb: "✗", 0xfc: "✓", 0xfd: tickedBox, 0xfe: tickedBox,
		},
		"wingdings 2": {0x4f: "✗", 0x50: "✓", 0x52: tickedBox, 0x53: tickedBox, 0x54: tickedBox, 0xa3: emptyBox},
		"wingdings 3": {},
		"webdings":    {0x61: "✓", 0x63: emptyBox, 0x72: "✗"},
	}
)

func isSymbolFont(font string) bool {
	return strings.EqualFold(font, "symbol") || dingbats[strings.ToLower(font)] != nil
}

func inSymbolArea(r rune) bool { return r&^0xff == symbolArea }

// symbol returns what a symbol font shows for a character, or "" if that is unknown.
func symbol(font string, r rune) string {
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

// inFont returns the characters that a text shows in a font: in Symbol, the "m" of "5 mg" is a "μ".
func (s *splitter) inFont(font, text string) string {
	font = font[:min(len(font), 32)] // it is looked up for each character, and the known names are shorter
	isSymbolic := isSymbolFont(font)
	if !isSymbolic && !strings.ContainsFunc(text, inSymbolArea) {
		return text
	}

	var shown strings.Builder
	for _, r := range text {
		isCode := isSymbolic && r <= 0xff && !unicode.IsSpace(r)
		if !isCode && !inSymbolArea(r) {
			shown.WriteRune(r)
		} else if known := symbol(font, r); known != "" {
			shown.WriteString(known)
		} else {
			shown.WriteRune(unicode.ReplacementChar)
			s.warn("some characters of a symbol font can't be read, and are stored as \ufffd")
		}
	}
	return shown.String()
}
