package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strings"
)

const (
	handshakeVersion = 1
	maxHandshakeLen  = 4096 // of a whole message

	kindHello  = 1
	kindAnswer = 2

	handshakeHeaderLen = 4
	checksumLen        = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// RefusedError is returned to Dragonboat when a peer refused this node.
type RefusedError struct {
	Peer   Hello
	Reason string
}

// Error repeats the peer's reason.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("rejected by %v: %s", e.Peer, e.Reason)
}

// accept does the handshake of the accepting side, after the magic. It also answers if
// it refuses, so that the peer's operator learns why.
func (t *Transport) accept(conn net.Conn) (Hello, error) {
	body, err := readHandshake(conn, kindHello)
	if err != nil {
		return Hello{}, err
	}
	peer, err := parseHello(body)
	if err != nil {
		return Hello{}, err
	}
	v, reason := t.judge(peer)
	if err := t.vouch(conn, peer.Name); err != nil {
		v, reason = notNow, err.Error()
	} else if t.former(peer) && t.cfg.OnFormer != nil {
		t.cfg.OnFormer(peer)
	}
	if v == accepted && !t.enroll(peer.Name) {
		v, reason = notNow, "too many connections from this peer"
	}
	reply := answer{verdict: v, reason: reason, from: t.cfg.Self}
	_, err = conn.Write(sealHandshake(nil, kindAnswer, reply.appendTo))
	switch {
	case v != accepted:
		return Hello{}, fmt.Errorf("rejected %v: %s", peer, reason)
	case err != nil:
		t.dismiss(peer.Name)
		return Hello{}, err
	}
	t.acceptedOnce.Store(true)
	return peer, nil
}

// introduce does the handshake of the dialing side. names are the names that a node at
// the dialed address may have.
func (t *Transport) introduce(conn net.Conn, names []string) error {
	hello := sealHandshake([]byte(magic), kindHello, t.cfg.Self.appendTo)
	if _, err := conn.Write(hello); err != nil {
		return err
	}
	body, err := readHandshake(conn, kindAnswer)
	if err != nil {
		return fmt.Errorf("no response to the handshake: %w", err)
	}
	a, err := parseAnswer(body)
	if err != nil {
		return err
	}
	if !slices.Contains(names, a.from.Name) {
		return fmt.Errorf("reached %v instead of %q", a.from, strings.Join(names, ", "))
	}
	if err := t.vouch(conn, a.from.Name); err != nil {
		return err
	}
	own, ownReason := t.judge(a.from)
	if a.verdict == refused {
		foreign := a.from.ClusterID != t.cfg.Self.ClusterID && !t.former(a.from)
		if t.cfg.OnRefused != nil && (own == accepted || foreign && !t.acceptedOnce.Load()) {
			t.cfg.OnRefused(a.from, a.reason)
		}
		return &RefusedError{Peer: a.from, Reason: a.reason}
	}
	if own != accepted {
		return fmt.Errorf("%v is not a peer of this node: %s", a.from, ownReason)
	}
	if a.verdict == notNow {
		return fmt.Errorf("%v is not ready: %s", a.from, a.reason)
	}
	t.acceptedOnce.Store(true)
	return nil
}

// vouch returns an error if the other side has the certificate of another node.
func (t *Transport) vouch(conn net.Conn, name string) error {
	cert := Certificate(conn)
	if cert == nil || t.cfg.Vouch == nil {
		return nil
	}
	return t.cfg.Vouch(cert, name)
}

// judge returns the verdict on a peer, and the reason unless it is accepted.
func (t *Transport) judge(peer Hello) (verdict, string) {
	if t.former(peer) {
		return notNow, fmt.Sprintf("cluster %016x lost quorum and was replaced by cluster %016x", peer.ClusterID, t.cfg.Self.ClusterID)
	}
	if peer.ClusterID != t.cfg.Self.ClusterID {
		return refused, fmt.Sprintf("%q belongs to cluster %016x, but %q belongs to cluster %016x; one of them has the wrong data directory, or was first started with another --initial-cluster or cluster token",
			t.cfg.Self.Name, t.cfg.Self.ClusterID, peer.Name, peer.ClusterID)
	}
	if t.cfg.Admit == nil {
		return accepted, ""
	}
	err := t.cfg.Admit(peer)
	switch {
	case err == nil:
		return accepted, ""
	case errors.Is(err, ErrNotYet):
		return notNow, err.Error()
	default:
		return refused, err.Error()
	}
}

// former reports whether a peer is of the cluster whose place this one took.
func (t *Transport) former(peer Hello) bool {
	return t.cfg.Former != 0 && peer.ClusterID == t.cfg.Former
}

// sealHandshake appends one handshake message to b.
func sealHandshake(b []byte, kind byte, body func([]byte) []byte) []byte {
	start := len(b)
	b = append(b, handshakeVersion, kind, 0, 0)
	b = body(b)
	binary.BigEndian.PutUint16(b[start+2:], uint16(len(b)-start-handshakeHeaderLen))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// readHandshake reads exactly one message: the byte after it may be a frame.
func readHandshake(r io.Reader, kind byte) ([]byte, error) {
	header := make([]byte, handshakeHeaderLen)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(header[2:]))
	switch {
	case header[0] != handshakeVersion:
		return nil, fmt.Errorf("unknown handshake version %d", header[0])
	case header[1] != kind:
		return nil, fmt.Errorf("handshake message of kind %d instead of %d", header[1], kind)
	case n > maxHandshakeLen-handshakeHeaderLen-checksumLen:
		return nil, fmt.Errorf("handshake message of %d bytes is too long", n)
	}
	b := make([]byte, n+checksumLen)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	sum := crc32.Update(crc32.Checksum(header, castagnoli), castagnoli, b[:n])
	if sum != binary.BigEndian.Uint32(b[n:]) {
		return nil, errors.New("handshake message with a bad checksum")
	}
	return b[:n], nil
}
