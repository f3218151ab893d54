package node_test

import (
	"encoding/binary"
	"maps"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/nexixai/agentos/node"
)

func TestReadEnvFile_asSaved(t *testing.T) {
	const text = `# settings
AGENTOS_LOG_LEVEL=debug
AGENTOS_OPENAI_BASE_URL=http://127.0.0.1:22499/v1   # my llama server
export AGENTOS_REGION="eu # west" # where it stands
AGENTOS_STACK_ID='a"b'
A=x#y
B= # nothing yet
C=	"it's"	# a tab
`
	want := map[string]string{
		"AGENTOS_LOG_LEVEL": "debug", "AGENTOS_OPENAI_BASE_URL": "http://127.0.0.1:22499/v1", "AGENTOS_REGION": "eu # west",
		"AGENTOS_STACK_ID": `a"b`, "A": "x#y", "B": "", "C": "it's",
	}
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for how, saved := range map[string]string{
		"as written": text, "with a mark": "\ufeff" + text, "UTF-16": string(wide), "a comment in another encoding": "# f\xfcr\n" + text,
		"line ends of Windows": strings.ReplaceAll(text, "\n", "\r\n"), "line ends of old Macs": strings.ReplaceAll(text, "\n", "\r"),
	} {
		got, err := node.ReadEnvFile(mustWrite(t, ".env", saved))
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: %q, %v", how, got, err)
		}
	}
	for saved, want := range map[string]string{"one\n": ":1: the line must have the form NAME=VALUE", "#\nA=f\xfcr\n": ":2: the value of A is not UTF-8"} {
		if _, err := node.ReadEnvFile(mustWrite(t, ".env", saved)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", saved, err)
		}
	}
}
