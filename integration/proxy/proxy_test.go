package proxy

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	replicated = Link{RoundTrip: 2 * time.Millisecond, Write: 10 * time.Millisecond}
	topicID    = [16]byte{1}

	metadata   = &kmsg.MetadataRequest{Version: 12}
	fetch      = &kmsg.FetchRequest{Version: 12}
	plain      = &kmsg.ProduceRequest{Version: 7}
	addOffsets = &kmsg.AddOffsetsToTxnRequest{TransactionalID: "a", Group: "g"}
	offsets    = &kmsg.TxnOffsetCommitRequest{Version: 5, TransactionalID: "a", Group: "g"}
	end        = &kmsg.EndTxnRequest{TransactionalID: "a"}
	restart    = &kmsg.InitProducerIDRequest{TransactionalID: new("a")}
)

func produce(id string, partitions ...int32) kmsg.Request {
	topic := kmsg.ProduceRequestTopic{TopicID: topicID}
	for _, p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p})
	}
	return &kmsg.ProduceRequest{Version: 13, TransactionID: &id, Topics: []kmsg.ProduceRequestTopic{topic}}
}

func add(partitions ...int32) kmsg.Request {
	return &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: "a",
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: partitions}}}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func framed(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)
}

// dial connects to a broker that answers every request at once, with the metadata of the topic.
func dial(t *testing.T, p *Proxy) net.Conn {
	client, front := net.Pipe()
	back, broker := net.Pipe()
	p.running.Go(func() { p.serve(front, back, newPlainSleeper) })
	t.Cleanup(p.Close)
	response := kmsg.MetadataResponse{Version: metadata.Version,
		Topics: []kmsg.MetadataResponseTopic{{Topic: new("t"), TopicID: topicID}}}
	go func() {
		for r := bufio.NewReader(broker); ; {
			if _, err := readFrame(r); err != nil {
				return
			}
			broker.Write(framed(response.AppendTo(make([]byte, 5)))) // correlation id 0, no tags
		}
	}()
	expect(t, client, []kmsg.Request{metadata}, 4) // with the handshake
	return client
}

func send(t *testing.T, c net.Conn, r kmsg.Request) {
	_, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, r, 0))
	ok(t, err)
}

// expect sends all requests at once, and checks after how many milliseconds the responses arrive.
func expect(t *testing.T, c net.Conn, requests []kmsg.Request, want ...int64) {
	t.Helper()
	began, responses := time.Now(), bufio.NewReader(c)
	for _, r := range requests {
		send(t, c, r)
	}
	var got []int64
	for range requests {
		_, err := readFrame(responses)
		ok(t, err)
		got = append(got, time.Since(began).Milliseconds())
	}
	if !slices.Equal(got, want) {
		t.Errorf("responses after %v ms, want %v", got, want)
	}
}

func TestDelays(t *testing.T) {
	for name, c := range map[string]struct {
		requests []kmsg.Request
		want     []int64
	}{
		"reads overlap":      {[]kmsg.Request{fetch, fetch, &kmsg.InitProducerIDRequest{}}, []int64{2, 2, 2}},
		"writes queue":       {[]kmsg.Request{plain, fetch, &kmsg.OffsetCommitRequest{}}, []int64{12, 12, 22}},
		"implicit additions": {[]kmsg.Request{produce("a", 0, 1), offsets, end}, []int64{22, 42, 52}},
		"explicit additions": {[]kmsg.Request{add(0, 1), produce("a", 0, 1), addOffsets, offsets, end},
			[]int64{12, 22, 32, 42, 52}},
		"same partition":   {[]kmsg.Request{produce("a", 0), add(0), produce("a", 0)}, []int64{22, 22, 32}},
		"new partition":    {[]kmsg.Request{add(0), produce("a", 0, 1)}, []int64{12, 32}},
		"other producer":   {[]kmsg.Request{add(0), produce("b", 0)}, []int64{12, 32}},
		"next transaction": {[]kmsg.Request{add(0), end, add(0), restart, add(0)}, []int64{12, 22, 32, 42, 52}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { expect(t, dial(t, New(replicated)), c.requests, c.want...) })
		})
	}
}

func TestProduceWaitsForAnAdditionOnAnotherConnection(t *testing.T) {
	for partition, want := range []int64{22, 32} {
		synctest.Test(t, func(t *testing.T) {
			p := New(replicated)
			coordinator, leader := dial(t, p), dial(t, p)
			send(t, coordinator, add(0))
			synctest.Wait()
			expect(t, leader, []kmsg.Request{produce("a", int32(partition))}, want)
		})
	}
}

func TestLinkChangesAndRequestsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(replicated)
		c := dial(t, p)
		p.SetLink(Link{RoundTrip: 40 * time.Millisecond})
		expect(t, c, []kmsg.Request{plain, fetch, plain}, 40, 40, 40)
		if n := p.Requests(kmsg.Produce); n != 2 {
			t.Errorf("%d Produce requests, want 2", n)
		}
	})
}

func TestBytesInFlightArriveAfterTheClientHasClosed(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	defer listener.Close()
	p := New(replicated)
	defer p.Close()
	addr, err := p.Listen(listener.Addr().String())
	ok(t, err)
	client, err := net.Dial("tcp", addr)
	ok(t, err)
	sent := slices.Concat(framed(nil), framed(bytes.Repeat([]byte("no request"), 100_000)), framed([]byte{0}))
	_, err = client.Write(sent)
	ok(t, err)
	client.Close()
	broker, err := listener.Accept()
	ok(t, err)
	defer broker.Close()
	got, err := io.ReadAll(broker)
	ok(t, err)
	if !bytes.Equal(got, sent) {
		t.Errorf("the %d bytes that arrived differ from the %d that were sent", len(got), len(sent))
	}
}

func TestParseLink(t *testing.T) {
	for text, want := range map[string]Link{"0": {}, "2+10": replicated, "40": {RoundTrip: 40 * time.Millisecond}} {
		if got, err := ParseLink(text); got != want || err != nil {
			t.Errorf("%s is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "2+", "-2", "2ms", "1+2+3"} {
		if _, err := ParseLink(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

// BenchmarkMillisecond shows how accurate a delay is on this machine.
func BenchmarkMillisecond(b *testing.B) {
	s := newPreciseSleeper()
	defer s.close()
	for b.Loop() {
		s.sleep(time.Millisecond)
	}
}
