package watch

import (
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// maxMessageBytes bounds the news in one message.
const maxMessageBytes = 1 << 20

// newsbox is the queue of news for the writer.
type newsbox struct {
	mu     sync.Mutex
	change sync.Cond
	queue  []posted
	closed bool
	leader []string // for the next message
	// sending has the channels of the message that was taken last. Only the writer uses it.
	sending []chan<- struct{}
}

// posted is news, and the channel to notify once it is sent.
type posted struct {
	news  *conclavev1.WatchNews
	size  int
	taken chan<- struct{} // nil: nobody
}

func (b *newsbox) init() { b.change.L = &b.mu }

// put adds news, of which each cohort has one at a time. It returns false if the stream has ended.
func (b *newsbox) put(news *conclavev1.WatchNews, taken chan<- struct{}) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.putLocked(news, taken)
}

// add adds news that nobody waits for.
func (b *newsbox) add(news *conclavev1.WatchNews) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.putLocked(news, nil)
}

// hint adds the leader's URLs, if there are any, to the next message.
func (b *newsbox) hint(leader []string) {
	if len(leader) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leader = leader
}

func (b *newsbox) putLocked(news *conclavev1.WatchNews, taken chan<- struct{}) bool {
	if b.closed {
		return false
	}
	p := posted{news: news, size: len(news.GetResponse()) + 2*len(news.GetWatchIds()), taken: taken}
	b.queue = append(b.queue, p)
	if len(b.queue) == 1 {
		b.change.Broadcast()
	}
	return true
}

// close ends the writer.
func (b *newsbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed, b.queue = true, nil
	b.change.Broadcast()
}

// take waits for news and fills the next message. It returns false at the end.
func (b *newsbox) take(message *conclavev1.WatchManyResponse) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.queue) == 0 && !b.closed {
		b.change.Wait()
	}
	message.LeaderUrls, b.leader = b.leader, nil
	n, size := 0, 0
	for n < len(b.queue) && (n == 0 || size+b.queue[n].size <= maxMessageBytes) {
		size += b.queue[n].size
		message.News = append(message.News, b.queue[n].news)
		if taken := b.queue[n].taken; taken != nil {
			b.sending = append(b.sending, taken)
		}
		n++
	}
	clear(b.queue[:n])
	if b.queue = b.queue[n:]; len(b.queue) == 0 {
		b.queue = nil
	}
	return !b.closed
}

// sent lets the cohorts of the last message continue.
func (b *newsbox) sent() {
	for _, taken := range b.sending {
		taken <- struct{}{}
	}
	b.sending = b.sending[:0]
}

// write sends all news that is ready in one message, until the end.
func (b *newsbox) write(send func(*conclavev1.WatchManyResponse) error) error {
	var message conclavev1.WatchManyResponse
	for b.take(&message) {
		if err := send(&message); err != nil {
			return err
		}
		b.sent()
		clear(message.News)
		message.News = message.News[:0]
	}
	return nil
}
