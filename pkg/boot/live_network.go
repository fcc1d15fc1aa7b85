package boot

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/boot/internal/dhcp"
	"github.com/corebox-os/corebox/pkg/boot/internal/download"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

const (
	// downloadPatience is how long a network boot may go without progress. The reboot that follows
	// lets the firmware ask the boot server again, or try the next device.
	downloadPatience = 10 * time.Minute
	downloadStall    = 30 * time.Second
	// downloadRounds is how often files that fail verification are downloaded.
	downloadRounds = 3
)

// download fetches the release from source, a directory's URL or live.FromDHCP.
func (l *liveBoot) download(source string) error {
	var directory *live.URL
	if source != live.FromDHCP {
		u, err := live.ParseDirectory(source)
		if err != nil {
			return fmt.Errorf("cannot use %s=: %w", live.SourceParameter, err)
		}
		directory = &u
	}
	if err := l.loadList(live.NetworkModules); err != nil {
		return err
	}
	defer l.turnCardsOff()
	for round := 1; ; round++ {
		if err := l.downloadOnAnyCard(directory); err != nil {
			return err
		}
		err := l.verify()
		if err == nil {
			return nil
		}
		if round == downloadRounds {
			return fmt.Errorf("the server's files are damaged, or belong to another release: %w", err)
		}
		l.say(problem, "%v; downloading again", err)
	}
}

func (l *liveBoot) turnCardsOff() {
	for _, card := range dhcp.Cards() {
		if err := card.SetUp(false); err != nil {
			l.say(problem, "%v", err)
		}
	}
}

// downloadOnAnyCard tries the cards that have a link in turn. A nil directory comes from DHCP.
func (l *liveBoot) downloadOnAnyCard(directory *live.URL) error {
	files := lists.Map(l.files(), func(f liveFile) *download.File { return &download.File{Name: f.name(), Size: f.size, To: f} })
	progressed, told := time.Now(), time.Now()
	for {
		cards, err := connectedCards(parameter(live.CardParameter))
		for _, card := range cards {
			before := downloaded(files)
			err = l.downloadOn(card, directory, files)
			if err == nil {
				return nil
			}
			if downloaded(files) > before {
				progressed = time.Now()
			}
			l.say(problem, "%v", err)
		}
		if time.Since(progressed) > downloadPatience {
			return fmt.Errorf("giving up the download after %v without progress: %w", downloadPatience, err)
		}
		if len(cards) == 0 && time.Since(told) > 15*time.Second {
			l.say(problem, "%v", err)
			told = time.Now()
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func downloaded(files []*download.File) (bytes int64) {
	for _, f := range files {
		bytes += f.Done
	}
	return bytes
}

// connectedCards turns the cards on, and returns those with a link. If there are none, it says why.
func connectedCards(bootif string) (connected []dhcp.Card, err error) {
	cards := preferCard(dhcp.Cards(), bootif)
	if len(cards) == 0 {
		return nil, errors.New("there is no network card, or the image lacks its driver")
	}
	err = errors.New("no network card has a link")
	for _, card := range cards {
		if failure := card.SetUp(true); failure != nil {
			err = failure
		} else if card.HasLink() {
			connected = append(connected, card)
		}
	}
	return connected, err
}

// preferCard returns only the card that BOOTIF names, if it is there.
func preferCard(cards []dhcp.Card, bootif string) []dhcp.Card {
	mac := strings.NewReplacer("-", "", ":", "").Replace(strings.ToLower(bootif))
	i := slices.IndexFunc(cards, func(c dhcp.Card) bool { return strings.HasSuffix(mac, fmt.Sprintf("%x", c.MAC)) })
	if i < 0 {
		return cards
	}
	return cards[i : i+1]
}

func (l *liveBoot) downloadOn(card dhcp.Card, directory *live.URL, files []*download.File) (err error) {
	lease, err := card.Acquire(directory == nil)
	if err != nil {
		return err
	}
	if directory == nil {
		bootFile, err := live.ParseURL(lease.BootFile)
		if err != nil {
			return fmt.Errorf("cannot use the boot file that DHCP names on %s: %w", card.Name, err)
		}
		directory = &bootFile
	}
	defer func() { err = errors.Join(err, card.Unconfigure()) }()
	if err := card.Configure(lease); err != nil {
		return err
	}
	client := download.Client{Stall: downloadStall, Pause: 2 * time.Second, Retrying: func(err error) { l.say(problem, "%v; retrying", err) }}
	for _, address := range lease.DNS {
		client.DNS = append(client.DNS, download.Server{Address: address, Port: 53})
	}
	l.say(problem, "downloading corebox %s from %s over %s", l.manifest.Version, directory.Authority(), card.Name)
	return client.Fetch(*directory, files)
}
