export const HTTP2_LIMITS = {
  /** The body of a frame. This is HTTP/2's default, which the server does not raise. */
  frameBytesMax: 16_384,
  /** The headers of a call, as HTTP/2 measures them. The gateway has the same limit. */
  headerBytesMax: 16_384,
  headersMax: 128,
  /** CONTINUATION frames per header block. Empty ones could otherwise go on for ever. */
  continuationsMax: 8,
  /** The HPACK dynamic table. This is HTTP/2's default. */
  headerTableBytesMax: 4096,
  /** Concurrent streams per connection. Each lock waiter uses one. */
  streamsMax: 20_000,
  /**
   * Burst and rate of cancelled calls. Their work may still be running, so `streamsMax` does not
   * bound it. A client may cancel all its streams twice. Streams with a response are exempt.
   */
  resetsMax: 40_000,
  resetsPerSecond: 1000,
  /** Changes of the initial window size. Each one visits all waiting streams. */
  windowChangesMax: 100,
  windowChangesPerSecond: 10,
  /** Unread answers to PING, SETTINGS and other control frames. */
  controlBytesMax: 131_072,
  /** The size of one write, after which other connections are served. */
  writeBytesMax: 131_072,
  /** The receive window of a connection. Streams have their own windows. */
  connectionWindowBytes: 16 * 1024 * 1024,
  /** Incomplete requests of all connections. The longest stalled is dropped first. */
  unfinishedBytesMax: 64 * 1024 * 1024,
  /**
   * Requests above a stream's first window that all connections may send at a time, and how long
   * one of them counts at most, so that a stalled sender cannot block the others.
   */
  uploadBytesMax: 32 * 1024 * 1024,
  uploadMsMax: 2000,
  /** Unread messages of one connection. Beyond this, it gets no responses or new streams. */
  unsentBytesMax: 256 * 1024 * 1024,
  /** Unread unary responses of all connections. The oldest are dropped first. */
  unreadBytesMax: 1024 * 1024 * 1024,
  /** The time for a client's first settings, as in etcd. */
  greetingMsMax: 120_000,
  /** As in etcd: a ping after two hours of silence, and 20 seconds for its answer. */
  silenceMsMax: 7_200_000,
  answerMsMax: 20_000,
  /**
   * The answer to a bandwidth probe is delayed this long, unless `probeBytesMax` bytes were sent
   * since the last answer. That is a quarter of a client's initial window. A delay of seconds
   * would spoil the client's estimate of the round trip, and slow its next large read.
   */
  probeDelayMsMax: 100,
  probeBytesMax: 16_384,
  /** The time that a client has to read the last frames of a connection. */
  farewellMsMax: 1000,
} as const;
