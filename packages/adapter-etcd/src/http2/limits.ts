/** What one connection, or all of them, may have of this member. */
export const HTTP2_LIMITS = {
  /** Body of a frame: what HTTP/2 lets everybody send, and we ask for no more. */
  frameBytesMax: 16_384,
  /** Header fields of a call as HTTP/2 counts them; as much as the gateway takes. Tokens of logins
   * are the largest there are, and each open stream keeps its own. */
  headerBytesMax: 16_384,
  headersMax: 128,
  /** Frames that one header block may come in: empty ones would have no end. */
  continuationsMax: 8,
  /** Names and values that the client may refer to; the size HTTP/2 begins with. */
  headerTableBytesMax: 4096,
  /** Calls and streams open at once. Each lock that is waited for is one. */
  streamsMax: 20_000,
  /** Calls that a client gives up: so many at once, and so many more each second. What they asked
   * for may be under way already, so that streams alone would not bound it. A client may
   * cancel all its streams twice over, and streams that have had a response do not count. */
  resetsMax: 40_000,
  resetsPerSecond: 1000,
  /** Changes of the window that streams begin with: each makes us look at all that wait. */
  windowChangesMax: 100,
  windowChangesPerSecond: 10,
  /** Answers to PING, SETTINGS and what else needs one, for a client that does not read them. */
  controlBytesMax: 131_072,
  /** Written at once; then others have a turn. */
  writeBytesMax: 131_072,
  /** What may be under way to us. Streams have windows of their own. */
  connectionWindowBytes: 16 * 1024 * 1024,
  /** Parts of requests that are not complete, of all connections together. Who has sent nothing for
   * the longest time is given up first. */
  unfinishedBytesMax: 64 * 1024 * 1024,
  /** Messages that one connection does not read. Beyond, it gets neither answers nor streams. */
  unsentBytesMax: 256 * 1024 * 1024,
  /** Answers to single requests that wait for their clients, of all connections together. The
   * oldest are given up first. */
  unreadBytesMax: 1024 * 1024 * 1024,
  /** As etcd: a ping after two hours of silence, and 20 seconds for its answer; also for a client's
   * first settings. */
  silenceMsMax: 7_200_000,
  answerMsMax: 20_000,
  /** A bandwidth probe waits this long for its answer, unless so many bytes were sent since the
   * last answer. That is a quarter of a client's first window. */
  probeDelayMsMax: 100,
  probeBytesMax: 16_384,
  /** After the last word on a connection, for the client to read it. */
  farewellMsMax: 1000,
} as const;
