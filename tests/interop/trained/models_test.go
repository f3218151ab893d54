package trained_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const requirements = "python/requirements.txt"

// trainedModel names a checkpoint at huggingface.co, and the script that converts it to GGUF.
type trainedModel struct {
	repository string
	revision   string // a commit
	files      []string
	converter  string // takes the directory of the files, and the path of the result
}

// smolLM is a chat model. Its chat template has no tools.
func smolLM() trainedModel {
	return trainedModel{
		repository: "HuggingFaceTB/SmolLM2-135M-Instruct",
		revision:   "12fd25f77366fa6b3b4b768ec3050bf629380bac",
		files:      []string{"config.json", "tokenizer.json", "tokenizer_config.json", "model.safetensors"},
		converter:  "python/smollm_to_gguf.py",
	}
}

// gguf returns the path of the converted model, which is kept in the user's cache directory. The
// model is downloaded on first use, so call gguf before harness.InNamespace.
func (m trainedModel) gguf(t *testing.T) string {
	t.Helper()
	harness.Needs(t, "llama-server", "python3")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("model %s: %v", m.repository, err)
		}
	}

	script, err := os.ReadFile(m.converter)
	check(err)
	cache, err := os.UserCacheDir()
	check(err)
	recipe := sha256.Sum256(fmt.Append(script, m))
	dir := filepath.Join(cache, "agentos-tests", fmt.Sprintf("model-%.8x", recipe))
	check(os.MkdirAll(dir, 0o755))

	lock, err := os.Create(dir + ".lock")
	check(err)
	defer lock.Close()
	check(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))

	path := filepath.Join(dir, filepath.Base(m.repository)+".gguf")
	if _, err := os.Stat(path); err == nil {
		return path
	}

	unfinished := path + ".part"
	m.convert(t, unfinished)
	check(os.Rename(unfinished, path))
	return path
}

// convert downloads the checkpoint to a temporary directory, and writes it to path as GGUF.
func (m trainedModel) convert(t *testing.T, path string) {
	t.Helper()
	python := harness.Python(t, requirements)
	checkpoint := t.TempDir()
	env := []string{
		"HF_HOME=" + t.TempDir(), "HF_HUB_DISABLE_TELEMETRY=1", "HF_HUB_DISABLE_PROGRESS_BARS=1",
		// A mirror may need minutes for its first answer. Settings for mirrors often allow years, which
		// Python's sockets refuse with an OverflowError.
		"HF_HUB_ETAG_TIMEOUT=1200",
	}

	for _, argv := range [][]string{
		append([]string{python, "python/download.py", checkpoint, m.repository, m.revision}, m.files...),
		{python, m.converter, checkpoint, path},
	} {
		if out := harness.Command(t, 20*time.Minute, "", env, argv...); out.Code != 0 {
			t.Fatalf("%v: exit code %d, want 0\n%s%s", argv, out.Code, out.Stdout, out.Stderr)
		}
	}
}
