package textfile_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/nexixai/agentos/internal/textfile"
)

// utf16Of encodes s without a byte order mark.
func utf16Of(order binary.AppendByteOrder, s string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// saved returns text as different editors and shells save it.
func saved(text string) map[string]string {
	return map[string]string{
		"UTF-8":                         text,
		"UTF-8 with a mark":             "\ufeff" + text,
		"UTF-16 with a mark":            utf16Of(binary.LittleEndian, "\ufeff"+text),
		"UTF-16, high byte first":       utf16Of(binary.BigEndian, "\ufeff"+text),
		"line ends of Windows":          strings.ReplaceAll(text, "\n", "\r\n"),
		"line ends of old Macs":         strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16 with Windows line ends": utf16Of(binary.LittleEndian, "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")),
	}
}

func mustWrite(tb testing.TB, text string) (name string) {
	tb.Helper()
	name = filepath.Join(tb.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		tb.Fatal(err)
	}
	return name
}

func TestRead(t *testing.T) {
	const text = "region: Zürich 𝄞\nmode: demo\n"
	for how, raw := range saved(text) {
		got, err := textfile.Read(mustWrite(t, raw))
		if err != nil || string(got) != text {
			t.Errorf("%s: %q, %v", how, got, err)
		}
	}
	if _, err := textfile.Read("/dev/zero"); err == nil {
		t.Error("a file without an end was read")
	}
}

func TestReadKey(t *testing.T) {
	for how, raw := range saved("ak_secret\n") {
		for _, quote := range []string{"", `"`, "'"} {
			raw := strings.Replace(raw, "ak_secret", quote+"ak_secret"+quote, 1)
			if key, err := textfile.ReadKey(mustWrite(t, raw)); err != nil || key != "ak_secret" {
				t.Errorf("%s: %q, %v", how, key, err)
			}
		}
	}
	for raw, want := range map[string]string{
		"": "is empty", "\ufeff\n": "is empty", `""`: "is empty", "one\ntwo": "only the key", strings.Repeat("k", 20<<10): "only the key",
	} {
		if key, err := textfile.ReadKey(mustWrite(t, raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %q, %v", raw, key, err)
		}
	}
}

func TestCheck(t *testing.T) {
	if err := textfile.Check([]byte("für\n")); err != nil {
		t.Error(err)
	}
	if err := textfile.Check([]byte("a\nf\xfcr\nb")); err == nil || !strings.HasPrefix(err.Error(), "line 2 ") {
		t.Errorf("a legacy encoding: %v", err)
	}
}

// TestDecode_UTF16 checks that only an odd length or an unpaired surrogate is invalid, in pieces of any size.
func TestDecode_UTF16(t *testing.T) {
	const text = "a\ufffd\ufdff𝄞\ufffd"
	for charset, order := range map[string]binary.AppendByteOrder{"utf-16le": binary.LittleEndian, "utf-16be": binary.BigEndian} {
		valid, pair := utf16Of(order, text), utf16Of(order, "𝄞")
		high, low := pair[:2], pair[2:]

		for _, content := range []string{valid, valid + "a", valid + high, low + valid, high + valid[2:], low + high} {
			for declared, mark := range map[string]string{charset: "", "": utf16Of(order, "\ufeff")} {
				raw, want := []byte(mark+content), content == valid
				got, err := textfile.DecodeAs(raw, declared)
				if (err == nil) != want || (string(got) == text) != want {
					t.Errorf("%q as %q: got %q and %v, want valid: %t", raw, declared, got, err, want)
				}

				for size := 1; size <= len(raw); size++ {
					checker := textfile.NewChecker(declared)
					for piece := range slices.Chunk(raw, size) {
						checker.Add(piece)
					}
					if checker.Finish() != want {
						t.Errorf("%q as %q in pieces of %d: want valid: %t", raw, declared, size, want)
					}
				}
			}
		}
	}
}
