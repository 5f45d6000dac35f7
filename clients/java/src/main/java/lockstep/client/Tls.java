package lockstep.client;

import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.TlsChannelCredentials;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import javax.net.ssl.KeyManager;
import javax.net.ssl.TrustManager;

/** TLS settings. They are immutable: each method returns a copy. */
public final class Tls {
  private final byte[] ca, certificate, key;
  private final TrustManager[] trustManagers;
  private final KeyManager[] keyManagers;

  private Tls(byte[] ca, TrustManager[] trustManagers, byte[] certificate, byte[] key, KeyManager[] keyManagers) {
    this.ca = ca;
    this.trustManagers = trustManagers;
    this.certificate = certificate;
    this.key = key;
    this.keyManagers = keyManagers;
  }

  /** Returns settings that trust the JVM's CAs, and present no certificate. */
  public static Tls defaults() {
    return new Tls(null, null, null, null, null);
  }

  /** Trusts only the CAs in this PEM file, which is read now. */
  public Tls withCa(Path file) throws IOException {
    return new Tls(Files.readAllBytes(file), null, certificate, key, keyManagers).checked(file.toString());
  }

  /** Presents the certificate chain and the PKCS #8 key in these PEM files, which are read now. */
  public Tls withCertificate(Path chainFile, Path keyFile) throws IOException {
    return new Tls(ca, trustManagers, Files.readAllBytes(chainFile), Files.readAllBytes(keyFile), null).checked(chainFile + " or " + keyFile);
  }

  /** Lets these decide which members to trust, in place of a CA file. */
  public Tls withTrustManagers(TrustManager... managers) {
    return new Tls(null, managers.clone(), certificate, key, keyManagers);
  }

  /** Lets these choose the certificate, in place of files. */
  public Tls withKeyManagers(KeyManager... managers) {
    return new Tls(ca, trustManagers, null, null, managers.clone());
  }

  ChannelCredentials credentials() {
    var builder = TlsChannelCredentials.newBuilder();
    try {
      if (ca != null) builder.trustManager(new ByteArrayInputStream(ca));
      if (key != null) builder.keyManager(new ByteArrayInputStream(certificate), new ByteArrayInputStream(key));
    } catch (IOException impossible) {
      throw new UncheckedIOException(impossible);
    }
    if (trustManagers != null) builder.trustManager(trustManagers);
    if (keyManagers != null) builder.keyManager(keyManagers);
    return builder.build();
  }

  /** gRPC parses the files when it is given the credentials. This connects to nothing. */
  private Tls checked(String files) {
    try {
      Grpc.newChannelBuilder("localhost", credentials());
      return this;
    } catch (RuntimeException cause) {
      throw new IllegalArgumentException("Cannot parse " + files + ". Certificates must be PEM, and a key must be PKCS #8; "
          + "`openssl pkcs8 -topk8 -nocrypt` converts one.", cause);
    }
  }
}
