package watch

import (
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

const (
	// maxNewsBytes bounds the news that waits for the writer of a stream. Cohorts wait
	// for room.
	maxNewsBytes = 4 << 20
	// maxMessageBytes bounds the news in one message.
	maxMessageBytes = 1 << 20
)

// newsbox is the queue of news for the writer.
type newsbox struct {
	mu     sync.Mutex
	change sync.Cond
	queue  []posted
	bytes  int
	closed bool
	leader []string // for the next message
}

// posted is news, and the channel to notify once it is being sent.
type posted struct {
	news  *conclavev1.WatchNews
	size  int
	taken chan<- struct{} // nil: nobody
}

func (b *newsbox) init() { b.change.L = &b.mu }

// put waits for room and adds news. It returns false if the stream has ended.
func (b *newsbox) put(news *conclavev1.WatchNews, taken chan<- struct{}) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.bytes > maxNewsBytes && !b.closed {
		b.change.Wait()
	}
	return b.putLocked(news, taken)
}

// add adds small news without waiting for room.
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
	b.bytes += p.size
	b.queue = append(b.queue, p)
	if len(b.queue) == 1 {
		b.change.Broadcast()
	}
	return true
}

// close ends the writer and all calls of put.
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
			taken <- struct{}{}
		}
		n++
	}
	clear(b.queue[:n])
	if b.queue = b.queue[n:]; len(b.queue) == 0 {
		b.queue = nil
	}
	if b.bytes > maxNewsBytes {
		b.change.Broadcast()
	}
	b.bytes -= size
	return !b.closed
}

// write sends all news that is ready in one message, until the end.
func (b *newsbox) write(send func(*conclavev1.WatchManyResponse) error) error {
	var message conclavev1.WatchManyResponse
	for b.take(&message) {
		if err := send(&message); err != nil {
			return err
		}
		clear(message.News)
		message.News = message.News[:0]
	}
	return nil
}
