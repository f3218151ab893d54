package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// unlicensed stands in the packages for as long as the project has no file LICENSE.
const unlicensed = `The owner of AgentOS has not chosen a licence for it yet. It will be in the file LICENSE of the repository, and then here.
`

// stage puts the files of a release into dir. The tar holds them as they are, and nfpm.yaml says where each is installed.
func (r *release) stage(dir, binary string, info *buildinfo.BuildInfo) error {
	licence, err := os.ReadFile("LICENSE")
	if os.IsNotExist(err) {
		licence = []byte(unlicensed)
	} else if err != nil {
		return err
	}
	third, err := notices(info)
	if err != nil {
		return err
	}
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	changelog := fmt.Sprintf("agentos (%s) unstable; urgency=medium\n\n  * All changes are in CHANGELOG.md.\n\n -- %s  %s\n",
		packageVersion(r.version), r.maintainer, r.built.Format(time.RFC1123Z))
	files := map[string][]byte{
		"agentos":      program,
		"copyright":    append(licence, "\nThe licences of the modules that the program contains are in THIRD_PARTY_NOTICES.\n"...),
		"changelog.gz": compress([]byte(changelog)), "THIRD_PARTY_NOTICES": third,
	}
	for name, from := range map[string]string{
		"agentos.service": "deploy/package/agentos.service", "node.yaml": "deploy/package/node.yaml", "agentos.1.gz": "deploy/package/agentos.1", "CHANGELOG.md": "CHANGELOG.md",
	} {
		if files[name], err = os.ReadFile(from); err != nil {
			return err
		}
	}
	files["agentos.1.gz"] = compress(files["agentos.1.gz"])
	for _, shell := range []string{"bash", "fish", "zsh"} {
		if files["completion/"+shell], err = exec.Command(r.program, "completion", shell).Output(); err != nil {
			return fmt.Errorf("completions for %s: %w", shell, err)
		}
	}
	if err := addMonitoring(files); err != nil {
		return err
	}
	for name, text := range files {
		mode := os.FileMode(0o644)
		if name == "agentos" {
			mode = 0o755
		}
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, text, mode); err != nil {
			return err
		}
	}
	// nfpm takes the times of a tree from its files and directories.
	return filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chtimes(name, r.built, r.built))
	})
}

// addMonitoring adds the rules and dashboards for Prometheus and Grafana.
func addMonitoring(files map[string][]byte) error {
	return filepath.WalkDir("monitoring", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		files[name], err = os.ReadFile(name)
		return err
	})
}

// compress returns text as gzip, without a name and a time.
func compress(text []byte) []byte {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // which fails only for a level that doesn't exist
	_, _ = z.Write(text)
	_ = z.Close()
	return b.Bytes()
}

// writeTar writes the directory dir to target, with its name as the first part of all paths. The files belong to root.
func writeTar(target, dir string, at time.Time) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	parent := os.DirFS(filepath.Dir(dir))
	err := fs.WalkDir(parent, filepath.Base(dir), func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		h := &tar.Header{Name: name + "/", Typeflag: tar.TypeDir, Mode: 0o755, ModTime: at}
		if d.IsDir() {
			return w.WriteHeader(h)
		}
		text, err := fs.ReadFile(parent, name)
		if err != nil {
			return err
		}
		h.Name, h.Typeflag, h.Size = name, tar.TypeReg, int64(len(text))
		if d.Name() != "agentos" {
			h.Mode = 0o644
		}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		_, err = w.Write(text)
		return err
	})
	if err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(target, compress(b.Bytes()), 0o644)
}

// checksums returns the lines that "sha256sum --check" reads.
func checksums(files []string) ([]byte, error) {
	var b strings.Builder
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(&b, "%x  %s\n", sha256.Sum256(text), filepath.Base(name))
	}
	return []byte(b.String()), nil
}
