# A Homebrew formula that builds from a clone. tools/deploy/README.md has the commands, which fill in the clone's path.
class Chronik < Formula
  desc "Kafka-compatible broker and C library"
  license "Apache-2.0"
  head "file://@CLONE@", using: :git, branch: "main"

  depends_on "autoconf" => :build
  depends_on "make" => :build
  depends_on "pkgconf" => :build
  depends_on "libevent"
  depends_on "librdkafka"
  depends_on "lz4"
  depends_on "mbedtls@3"
  depends_on "openssl@3"
  depends_on "snappy"
  depends_on "sqlite"
  depends_on "zstd"

  uses_from_macos "zlib"

  def install
    ENV.prepend_path "LIBRARY_PATH", Formula["sqlite"].opt_lib
    system OS.mac? ? "gmake" : "make", "install", "prefix=#{prefix}", "bashdir=#{bash_completion}"
  end

  def caveats
    "Chronik has never been tested on macOS. Use it for development only: it may lose data."
  end

  service do
    run [opt_bin/"chronikd", "start", "--bind", "127.0.0.1", "--data-dir", var/"chronik"]
    error_log_path var/"log/chronik.log"
  end

  test do
    broker = IO.popen(["#{bin}/chronikd", "--bind", "127.0.0.1", "--kafka-port", "0", "--http-port", "0",
                       "--data-dir", "#{testpath}/data"])
    ctl = "#{bin}/chronik-ctl -b #{broker.readline[/kafka=(\S+)/, 1]}"
    pipe_output("#{ctl} produce greetings", "hello\n", 0)
    assert_match "hello", shell_output("#{ctl} consume greetings --from start")
  ensure
    Process.kill("TERM", broker.pid) if broker
    broker&.close
  end
end
