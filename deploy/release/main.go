// Command release makes what people install from binaries of agentos for Linux: for each a deb, an rpm, a tar, a container image and a
// bill of materials, and checksums of all. The same commit gives the same bytes.
// "make release" and "make image" build the binaries and call it.
package main

import (
	"cmp"
	"debug/buildinfo"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// nfpm makes the deb and the rpm. It is run like the other tools of the Makefile, so that its modules aren't the project's.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

// release is what all packages of one release share.
type release struct {
	version    string // of the packages, and in the names of the files and the image's tag
	maintainer string
	built      time.Time // of the commit
	program    string    // an agentos that runs on this machine
	dir        string    // for the results
	formats    []string
	images     []v1.Image // one for each binary, if formats has image
}

func main() {
	var r release
	built := flag.String("time", "", "time of the commit, for all files")
	formats := flag.String("formats", "deb,rpm,tar", "what to make: deb, rpm, tar, image, bom")
	flag.StringVar(&r.version, "version", "", "version of the release")
	flag.StringVar(&r.maintainer, "maintainer", "", "who answers for the packages: NAME <ADDRESS>")
	flag.StringVar(&r.program, "program", "", "an agentos that runs on this machine, which prints the completions")
	flag.StringVar(&r.dir, "out", "dist", "directory for the results")
	flag.Parse()
	r.formats = strings.Split(*formats, ",")
	var err error
	if r.built, err = time.Parse(time.RFC3339, *built); err == nil {
		err = r.make(flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// make packs each binary, and writes the checksums.
func (r *release) make(binaries []string) error {
	if len(binaries) == 0 {
		return fmt.Errorf("no binary is given")
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	for _, binary := range binaries {
		if err := r.pack(binary); err != nil {
			return fmt.Errorf("%s: %w", binary, err)
		}
	}
	if len(r.images) > 0 {
		if err := r.writeLayout(); err != nil {
			return err
		}
	}
	made, err := filepath.Glob(filepath.Join(r.dir, "agentos-"+r.version+"-linux-*")) // also what an earlier call has made of this version
	if err != nil {
		return err
	}
	sums, err := checksums(made)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.dir, "SHA256SUMS"), sums, 0o644)
}

// pack makes the packages of one binary.
func (r *release) pack(binary string) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	arch := settings["GOARCH"]
	if settings["GOOS"] != "linux" {
		return fmt.Errorf("it is for %s, and packages are for linux", settings["GOOS"])
	}
	name := fmt.Sprintf("agentos-%s-linux-%s", r.version, arch)
	parent, err := os.MkdirTemp("", "agentos-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(parent)
	stage := filepath.Join(parent, name)
	if err := r.stage(stage, binary, info); err != nil {
		return err
	}
	for _, format := range r.formats {
		target := filepath.Join(r.dir, name)
		switch format {
		case "tar":
			err = writeTar(target+".tar.gz", stage, r.built)
		case "bom":
			err = r.writeBOM(target+".cdx.json", binary)
		case "image":
			var img v1.Image
			if img, err = r.image(stage, arch); err == nil {
				r.images = append(r.images, img)
				err = r.writeArchive(target+".image.tar", img)
			}
		default:
			err = r.nfpm(format, target+"."+format, stage, arch)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
	}
	return nil
}

func (r *release) nfpm(format, target, stage, arch string) error {
	cmd := exec.Command("go", "run", nfpm, "package", "--config", "deploy/package/nfpm.yaml", "--packager", format, "--target", target)
	cmd.Env = append(
		os.Environ(), "STAGE="+stage, "ARCH="+arch, "VERSION="+packageVersion(r.version), "MAINTAINER="+r.maintainer,
		fmt.Sprintf("SOURCE_DATE_EPOCH=%d", r.built.Unix()),
	)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nfpm: %w\n%s", err, out)
	}
	return nil
}

// packageVersion returns a version as dpkg and rpm order it: 1.2.0~rc1 comes before 1.2.0.
func packageVersion(v string) string {
	return strings.ReplaceAll(cmp.Or(strings.TrimPrefix(v, "v"), "0"), "-", "~")
}
