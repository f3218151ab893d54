package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

const (
	// user is who the program runs as in a container. It is a number, because only that proves to Kubernetes that it isn't root.
	user = 65532
	// state is where a volume is mounted. The data is in a directory below, because the volume's own may belong to root.
	state = "/var/lib/agentos"
)

// image returns a container image of the program in stage, and nothing else: it has no shell, and no other programs.
func (r *release) image(stage, arch string) (v1.Image, error) {
	text, err := layer(stage, r.built)
	if err != nil {
		return nil, err
	}
	content, err := tarball.LayerFromOpener(
		func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(text)), nil },
		tarball.WithMediaType(types.OCILayer), tarball.WithCompressionLevel(gzip.DefaultCompression), tarball.WithCompressedCaching,
	)
	if err != nil {
		return nil, err
	}
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err = mutate.ConfigFile(img, &v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: v1.Time{Time: r.built}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User: fmt.Sprintf("%d:%[1]d", user), Entrypoint: []string{"/usr/bin/agentos"}, Cmd: []string{"node", "run"}, WorkingDir: "/",
			Env:    []string{"PATH=/usr/bin", "AGENTOS_DATA_DIR=" + state + "/node"},
			Labels: map[string]string{"org.opencontainers.image.title": "agentos", "org.opencontainers.image.version": r.version},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(img, mutate.Addendum{Layer: content, History: v1.History{Created: v1.Time{Time: r.built}, CreatedBy: "deploy/release"}})
}

// layer returns the files of the image as a tar.
func layer(stage string, at time.Time) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range []struct {
		from, to string
		mode     int64
	}{
		{filepath.Join(stage, "agentos"), "usr/bin/agentos", 0o755},
		{filepath.Join(stage, "copyright"), "usr/share/doc/agentos/copyright", 0o644},
		{filepath.Join(stage, "THIRD_PARTY_NOTICES"), "usr/share/doc/agentos/THIRD_PARTY_NOTICES", 0o644},
		{authorities, authorities[1:], 0o644},
	} {
		text, err := os.ReadFile(f.from)
		if err != nil {
			return nil, err
		}
		if err := w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: f.to, Mode: f.mode, Size: int64(len(text)), ModTime: at}); err != nil {
			return nil, err
		}
		if _, err := w.Write(text); err != nil {
			return nil, err
		}
	}
	for _, h := range []tar.Header{{Name: state[1:] + "/", Mode: 0o700, Uid: user, Gid: user}, {Name: "tmp/", Mode: 0o1777}} {
		h.Typeflag, h.ModTime = tar.TypeDir, at
		if err := w.WriteHeader(&h); err != nil {
			return nil, err
		}
	}
	return b.Bytes(), w.Close()
}

// authorities holds the certificates that the program trusts when it calls model servers. They are those of the building machine.
const authorities = "/etc/ssl/certs/ca-certificates.crt"

// writeLayout writes one image for all processors to the directory "image", as registries and their tools read it.
func (r *release) writeLayout() error {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, img := range r.images {
		config, err := img.ConfigFile()
		if err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: img, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}
	dir := path.Join(r.dir, "image")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	written, err := layout.Write(dir, mutate.IndexMediaType(empty.Index, types.OCIImageIndex))
	if err != nil {
		return err
	}
	return written.AppendIndex(index, layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": r.version}))
}

// writeArchive writes an image of one processor as "docker load" reads it.
func (r *release) writeArchive(target string, img v1.Image) error {
	tag, err := name.NewTag("agentos:" + r.version)
	if err != nil {
		return err
	}
	return tarball.WriteToFile(target, tag, img)
}
