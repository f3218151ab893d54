package backup_test

import (
	"archive/tar"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"filippo.io/age"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
)

// testKey stands in for a seal key.
type testKey byte

const sealKey testKey = 1

func (k testKey) aead() cipher.AEAD {
	block, _ := aes.NewCipher(bytes.Repeat([]byte{byte(k)}, 32))
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

func (k testKey) Seal(purpose string, plain []byte) ([]byte, error) {
	return k.aead().Seal(nil, nil, plain, []byte(purpose)), nil
}

func (k testKey) Open(purpose string, sealed []byte) ([]byte, error) {
	return k.aead().Open(nil, nil, sealed, []byte(purpose))
}

const (
	someNote    = `{"id":"one"}`
	someSummary = `{"missing":{"count":1,"files":["tnt_a/fil_a"],"reason":"lost"}}`
)

// archiveOf returns an unencrypted backup whose state has size bytes.
func archiveOf(tb testing.TB, note string, size int) []byte {
	tb.Helper()
	state := bytes.Repeat([]byte("secret "), size/7+1)[:size]
	return archived(tb, archivedFile{"0-about", []byte(note)}, archivedFile{"state", state})
}

// encrypt returns the encrypted form of a backup. summary may be empty.
func encrypt(tb testing.TB, plain []byte, summary string) []byte {
	tb.Helper()
	b := &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(plain)), Size: int64(len(plain))}
	if summary != "" {
		b.Readable = &replica.Patch{
			Keys:   func(yield func(string, int) bool) { yield(backup.SummaryKey, len(summary)) },
			Values: func(emit func(string, []byte) error) error { return emit(backup.SummaryKey, []byte(summary)) },
		}
	}
	if err := b.Encrypt(sealKey); err != nil {
		tb.Fatal(err)
	}

	encrypted, err := io.ReadAll(b)
	if err != nil || int64(len(encrypted)) != b.Size {
		tb.Fatalf("got %d bytes and %v, want the announced %d", len(encrypted), err, b.Size)
	}
	return encrypted
}

// restorable reads a backup as a restore does, and returns its archive.
func restorable(stored io.Reader, key testKey) ([]byte, error) {
	archive, err := replica.Decrypt(stored, key)
	if err != nil {
		return nil, err
	}

	var read bytes.Buffer
	if _, err := backup.Check(io.TeeReader(archive, &read)); err != nil {
		return nil, err
	}
	_, err = io.Copy(&read, archive)
	return read.Bytes(), err
}

// A bucket needs the exact size in advance, also where the archive ends with a chunk. "backup --out" has no
// key, and must still notice damage and name missing files.
//
// Requirements: N7.
func TestEncrypt_RoundTrip(t *testing.T) {
	overhead := len(archiveOf(t, someNote, 0))
	for _, total := range []int{overhead, 64<<10 - 512, 64 << 10, 64<<10 + 512, 128 << 10, 1<<20 + 512} {
		for summary, wantMissing := range map[string]*backup.Missing{
			"": nil, someSummary: {Count: 1, Files: []string{"tnt_a/fil_a"}, Reason: "lost"},
		} {
			plain := archiveOf(t, someNote, total-overhead)
			encrypted := encrypt(t, plain, summary)
			if bytes.Contains(encrypted, []byte("secret ")) {
				t.Errorf("%d bytes: got a readable state", total)
			}

			for _, stored := range [][]byte{encrypted, plain} {
				got, err := restorable(iotest.HalfReader(bytes.NewReader(stored)), sealKey)
				if err != nil || !bytes.Equal(got, plain) {
					t.Errorf("%d bytes: got %d bytes and %v, want the archive", total, len(got), err)
				}
			}

			missing, err := backup.Check(bytes.NewReader(encrypted))
			if err != nil || !reflect.DeepEqual(missing, wantMissing) {
				t.Errorf("%d bytes, without a key: got %v and %v, want %v", total, missing, err, wantMissing)
			}
		}
	}
}

// Every byte of a backup counts, including the headers and the padding of its outer archive.
//
// Requirements: N7.
func TestDecrypt_EveryByte(t *testing.T) {
	small := encrypt(t, archiveOf(t, someNote, 10), someSummary)
	large := encrypt(t, archiveOf(t, someNote, 200<<10), "")

	for step, whole := range map[int][]byte{form.Pick(5, 1): small, form.Pick(4999, 97): large} {
		for i := 0; i < len(whole); i += step {
			changed := slices.Clone(whole)
			changed[i] ^= 1 << (i % 8)

			for what, damaged := range map[string][]byte{
				"changed":    changed,
				"missing":    slices.Concat(whole[:i], whole[i+1:]),
				"added":      slices.Concat(whole[:i+1], []byte{0}, whole[i+1:]),
				"cut before": whole[:i],
			} {
				if _, err := restorable(bytes.NewReader(damaged), sealKey); !errors.Is(err, replica.ErrBackup) {
					t.Fatalf("%s byte %d of %d: got %v, want ErrBackup", what, i, len(whole), err)
				}
			}
		}
	}
}

// filesOf returns the files of a backup's outer archive, without the checksums.
func filesOf(t *testing.T, stored []byte) (files []archivedFile) {
	t.Helper()
	r := tar.NewReader(bytes.NewReader(stored))
	for h, err := r.Next(); err == nil && h.Name != "SUMS"; h, err = r.Next() {
		data, _ := io.ReadAll(r)
		files = append(files, archivedFile{h.Name, data})
	}
	return files
}

// Whoever can write to a target can also correct the checksums. Only the key tells such a backup from the
// original.
//
// Requirements: N7.
func TestDecrypt_CorrectedChecksums(t *testing.T) {
	const chunk = 64<<10 + 16
	own := filesOf(t, encrypt(t, archiveOf(t, someNote, 200<<10), ""))
	other := filesOf(t, encrypt(t, archiveOf(t, `{"id":"two"}`, 200<<10), ""))
	note, content := own[0], own[1].data
	with := func(parts ...[]byte) []byte {
		return archived(t, note, archivedFile{own[1].name, slices.Concat(parts...)})
	}

	if _, err := restorable(bytes.NewReader(with(content)), sealKey); err != nil {
		t.Fatalf("packed again without a change: got %v, want no error", err)
	}
	if _, err := restorable(bytes.NewReader(with(content)), sealKey+1); !errors.Is(err, replica.ErrBackup) {
		t.Errorf("another key: got %v, want ErrBackup", err)
	}
	if _, err := replica.Decrypt(bytes.NewReader(archived(t, other[0], own[1])), sealKey); !errors.Is(err, replica.ErrBackup) {
		t.Errorf("another backup's note: got %v, want ErrBackup before anything is decrypted", err)
	}

	end := len(content)
	first := bytes.Index(content, []byte("\n--- ")) + len("\n--- \n") + 43 + 16 // after the header's MAC and the nonce
	for what, forged := range map[string][]byte{
		"a changed byte":       with(content[:end-1], []byte{^content[end-1]}),
		"an added byte":        with(content, []byte{0}),
		"a missing byte":       with(content[:end-1]),
		"a missing last chunk": with(content[:first+3*chunk]),
		"a repeated chunk":     with(content[:first+chunk], content[first:]),
		"another's chunks":     with(content[:first], other[1].data[first:]),
		"an added file":        archived(t, note, own[1], archivedFile{"state", nil}),
	} {
		if _, err := restorable(bytes.NewReader(forged), sealKey); !errors.Is(err, replica.ErrBackup) {
			t.Errorf("%s: got %v, want ErrBackup", what, err)
		}
	}
}

// The leader deletes older backups once Check has passed.
func TestCheck_Encrypted(t *testing.T) {
	plain := archiveOf(t, someNote, 100<<10)
	b := &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(plain)), Size: int64(len(plain))}
	if err := b.Encrypt(sealKey); err != nil {
		t.Fatal(err)
	}
	stored, _ := io.ReadAll(b)
	if err := b.Check(bytes.NewReader(stored)); err != nil {
		t.Fatalf("got %v, want no error", err)
	}

	changed := slices.Clone(stored)
	changed[len(changed)/2] ^= 1
	for what, wrong := range map[string][]byte{
		"a changed byte":       changed,
		"a short copy":         stored[:len(stored)/2],
		"an undecryptable key": archived(t, archivedFile{"0-about", []byte("{}")}, filesOf(t, stored)[1]),
	} {
		if err := b.Check(bytes.NewReader(wrong)); !errors.Is(err, replica.ErrBackup) {
			t.Errorf("%s: got %v, want ErrBackup", what, err)
		}
	}
}

// An outage must not be reported as damage, for which an operator would discard a good backup.
func TestDecrypt_Outage(t *testing.T) {
	whole := encrypt(t, archiveOf(t, someNote, 100<<10), someSummary)
	outage := errors.New("the bucket is down")

	for _, at := range []int{0, 600, 1100, 1600, 20_000, 90_000, len(whole) - 2000, len(whole)} {
		_, err := restorable(io.MultiReader(bytes.NewReader(whole[:at]), iotest.ErrReader(outage)), sealKey)
		if !errors.Is(err, outage) || errors.Is(err, replica.ErrBackup) {
			t.Errorf("after %d bytes: got %v, want only the outage", at, err)
		}
	}
}

// The usual header of a tar archive has no room for a size of 8 GiB.
func TestEncrypt_LargeSize(t *testing.T) {
	plain := archiveOf(t, someNote, 200<<10)
	b := &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(plain)), Size: 1 << 40}
	if err := b.Encrypt(sealKey); err != nil {
		t.Fatal(err)
	}

	archive, err := replica.Decrypt(b, sealKey)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 100<<10)
	if _, err := io.ReadFull(archive, got); err != nil || !bytes.HasPrefix(plain, got) {
		t.Errorf("got %v, want the beginning of the archive", err)
	}
}

// No input crashes the reader of encrypted backups, and it yields nothing but what was encrypted.
func FuzzDecrypt(f *testing.F) {
	plain := archiveOf(f, someNote, 100)
	f.Add(encrypt(f, plain, ""))
	f.Add(encrypt(f, plain, someSummary))
	for _, header := range []string{"", "age-encryption.org/v1\n-> agentos-seal-key\n\n--- " + strings.Repeat("A", 43) + "\n"} {
		f.Add(archived(f, archivedFile{"0-about", []byte(someNote)}, archivedFile{"encrypted.age", []byte(header)}))
	}

	f.Fuzz(func(t *testing.T, stored []byte) {
		var got []byte
		archive, err := replica.Decrypt(bytes.NewReader(stored), sealKey)
		if err == nil {
			got, err = io.ReadAll(archive)
		}

		isWhole := bytes.Equal(got, plain) || bytes.Equal(got, stored) // the latter if it isn't encrypted
		if err == nil && !isWhole {
			t.Errorf("got %q, want the archive or an error", got)
		}
		if err != nil && !bytes.HasPrefix(plain, got) {
			t.Errorf("got %q before %v, want only a part of the archive", got, err)
		}
	})
}

// largeBackup returns a backup whose state has the given number of MiB, without holding it in memory.
func largeBackup(t *testing.T, mebibytes int) *replica.Backup {
	t.Helper()
	table := crc32.MakeTable(crc32.Castagnoli)
	piece := make([]byte, 1<<20)
	header := func(name string, size int) []byte {
		var b bytes.Buffer
		if err := tar.NewWriter(&b).WriteHeader(&tar.Header{Name: name, Size: int64(size)}); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	block := func(text string) []byte { return append([]byte(text), make([]byte, 512-len(text))...) }

	var sum uint32
	parts := [][]byte{header("0-about", len(someNote)), block(someNote), header("state", mebibytes<<20)}
	for range mebibytes {
		parts = append(parts, piece)
		sum = crc32.Update(sum, table, piece)
	}
	sums := fmt.Sprintf("%08x 0-about\n%08x state\n", crc32.Checksum([]byte(someNote), table), sum)
	parts = append(parts, header("SUMS", len(sums)), block(sums), block(""), block(""))

	b := new(replica.Backup)
	var readers []io.Reader
	for _, part := range parts {
		readers = append(readers, bytes.NewReader(part))
		b.Size += int64(len(part))
	}
	b.ReadCloser = io.NopCloser(io.MultiReader(readers...))
	return b
}

// costOf returns the CPU time and the allocated bytes of the whole process while work runs.
func costOf(t *testing.T, work func() error) (time.Duration, uint64) {
	t.Helper()
	read := func() (time.Duration, uint64) {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			t.Fatal(err)
		}
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), memory.TotalAlloc
	}

	cpuBefore, bytesBefore := read()
	if err := work(); err != nil {
		t.Fatal(err)
	}
	cpuAfter, bytesAfter := read()
	return cpuAfter - cpuBefore, bytesAfter - bytesBefore
}

// cipherCost returns the CPU time in which package age alone encrypts so many mebibytes.
func cipherCost(t *testing.T, mebibytes int) time.Duration {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}

	mebibyte := make([]byte, 1<<20)
	cpu, _ := costOf(t, func() error {
		w, err := age.Encrypt(io.Discard, identity.Recipient())
		for i := 0; i < mebibytes && err == nil; i++ {
			_, err = w.Write(mebibyte)
		}
		return err
	})
	return cpu
}

// Encryption adds at most 2 s of CPU time to writing 1 GiB and reading it back, and to restoring it. Its
// memory doesn't grow with the size. The log has the cipher's own time, which tells a slow machine from slow code.
func TestEncrypt_Cost(t *testing.T) {
	form.RequireLong(t)
	form.RequireReliablePools(t) // the race detector also slows the copying down
	const mebibytes = 1024

	// Each stream is read as it is written, so that no disk is measured. The fastest of three rounds counts,
	// because other processes can double the CPU time of a round.
	cost := func(isEncrypted bool, read func(*replica.Backup) error) (time.Duration, uint64) {
		var times []time.Duration
		var allocations []uint64
		for range 3 {
			b := largeBackup(t, mebibytes)
			if isEncrypted {
				if err := b.Encrypt(sealKey); err != nil {
					t.Fatal(err)
				}
			}

			cpu, allocated := costOf(t, func() error { return read(b) })
			times = append(times, cpu)
			allocations = append(allocations, allocated)
		}
		return slices.Min(times), slices.Max(allocations)
	}
	discard := func(b *replica.Backup) error {
		_, err := io.Copy(io.Discard, b)
		return err
	}
	readBack := func(b *replica.Backup) error { return b.Check(b) }
	restore := func(b *replica.Backup) error {
		archive, err := replica.Decrypt(b, sealKey)
		if err == nil {
			_, err = backup.Check(archive)
		}
		return err
	}

	baseline, _ := cost(false, readBack) // which also equals the reading of an unencrypted restore
	encrypted, _ := cost(true, discard)
	checked, writingBytes := cost(true, readBack)
	restored, restoringBytes := cost(true, restore)

	writing := checked - baseline
	restoring := restored - encrypted - baseline
	allocated := max(writingBytes, restoringBytes)
	cipher := cipherCost(t, mebibytes)
	t.Logf("writing and reading back: %v more; restoring: %v more; the cipher alone: %v; %d KiB allocated",
		writing, restoring, cipher, allocated>>10)

	if max(writing, restoring) > 2*time.Second || allocated > 4<<20 {
		t.Errorf("got %v, %v and %d bytes, want at most 2 s each and 4 MiB", writing, restoring, allocated)
	}
}
