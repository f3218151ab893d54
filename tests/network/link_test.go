package network_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// conditions describe the link between the organisations. The zero value is a perfect link.
type conditions struct {
	roundTrip time.Duration
	// loss is the share of IP packets that are dropped, in each direction.
	loss float64
}

// link joins the buyer's switch and the seller's. It copies the frames itself, because not every
// kernel has netem.
type link struct {
	conditions atomic.Pointer[conditions]
	// toSeller and toBuyer count the bytes of all frames.
	toSeller, toBuyer atomic.Int64
}

// towardsSeller is the device through which the buyer's frames enter the link.
const towardsSeller = "wan0"

func newLink(w *world) *link {
	l := new(link)
	l.set(conditions{})
	buyer := openTap(w, towardsSeller, "agentos0")
	seller := openTap(w, "wan1", "agentos1")

	var copying sync.WaitGroup
	l.copyFrames(&copying, buyer, seller, &l.toSeller, w.rand.Uint64())
	l.copyFrames(&copying, seller, buyer, &l.toBuyer, w.rand.Uint64())

	w.t.Cleanup(func() {
		_ = buyer.Close()
		_ = seller.Close()
		copying.Wait()
	})
	return l
}

func (l *link) set(c conditions) { l.conditions.Store(&c) }

// openTap plugs a new tap device into a switch.
func openTap(w *world, name, bridge string) *os.File {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	w.must(err)

	request, err := unix.NewIfreq(name)
	w.must(err)
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	w.must(unix.IoctlIfreq(fd, unix.TUNSETIFF, request))

	w.command(fmt.Sprintf("ip link set %s master %s up", name, bridge))
	return os.NewFile(uintptr(fd), name)
}

// copyFrames starts one direction of the link.
func (l *link) copyFrames(copying *sync.WaitGroup, from, to *os.File, count *atomic.Int64, seed uint64) {
	type frame struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan frame, 1<<14)

	copying.Go(func() {
		defer close(inFlight)
		random := rand.New(rand.NewPCG(seed, 0))
		buffer := make([]byte, 1<<16)

		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			count.Add(int64(n))

			// ARP always passes. Otherwise senders would get "no route to host" instead of silence.
			isARP := string(buffer[12:14]) == "\x08\x06"
			if c := l.conditions.Load(); isARP || random.Float64() >= c.loss {
				inFlight <- frame{slices.Clone(buffer[:n]), time.Now().Add(c.roundTrip / 2)}
			}
		}
	})

	copying.Go(func() {
		for f := range inFlight {
			<-time.After(time.Until(f.due))
			_, _ = to.Write(f.data)
		}
	})
}
