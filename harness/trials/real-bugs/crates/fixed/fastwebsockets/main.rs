//! fastwebsockets, a WebSocket library. The node is an echo server, so a client gets back what it sent. The clients write
//! their frames without the crate.
//!
//! 0.6.0 reads all connections into one shared buffer, so one overwrites the partial header of another. 0.7.0 has the fix.
use fastwebsockets::{Frame, Role, WebSocket, WebSocketError};
use shakedown::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

struct Echo;

impl System for Echo {
    type Client = Browser;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve()
    }

    fn client(&self, client: Client) -> Browser {
        Browser(client)
    }
}

async fn serve() -> Result<(), Failure> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::task::spawn_local(echo(stream));
    }
}

async fn echo(stream: TcpStream) -> Result<(), WebSocketError> {
    let mut socket = WebSocket::after_handshake(stream, Role::Server);
    loop {
        let message = socket.read_frame().await?.payload.to_vec();
        socket.write_frame(Frame::binary(message.into())).await?;
    }
}

struct Browser(Client);

impl Browser {
    /// Sends a message of less than 126 bytes and reads the reply (RFC 6455, section 5.2).
    async fn send(&self, message: &str) -> std::io::Result<String> {
        const FINAL_BINARY: u8 = 0x82;
        const MASKED: u8 = 0x80;

        let mask = self.0.number as u8;
        let mut frame = vec![FINAL_BINARY, MASKED | message.len() as u8, mask, mask, mask, mask];
        frame.extend(message.bytes().map(|byte| byte ^ mask));
        let mut stream = TcpStream::connect((&**self.0.home(), 80)).await?;
        stream.write_all(&frame).await?;

        let [_, length] = stream.read_u16().await?.to_be_bytes();
        let mut reply = vec![0; length.into()];
        stream.read_exact(&mut reply).await?;
        Ok(String::from_utf8_lossy(&reply).into_owned())
    }
}

impl Invoke<Operations<String, String>> for Browser {
    async fn invoke(&mut self, message: &String) -> Outcome<String> {
        match timeout(Duration::from_secs(1), self.send(message)).await {
            Ok(Ok(reply)) => Outcome::Ok(reply),
            Ok(Err(error)) => Outcome::Info(error.to_string()),
            Err(elapsed) => Outcome::Info(elapsed.to_string()),
        }
    }
}

fn main() {
    let messages = Operations::<_, String>::new(|draw| format!("message {}", draw.unique()));
    let messages =
        messages.always("the echo is the message", |calls| match calls.ok().find(|(sent, echo)| sent != echo) {
            Some((sent, echo)) => Err(format!("{sent:?} came back as {echo:?}")),
            None => Ok(()),
        });
    // Simulated nodes would share the thread-local buffer, unlike real ones.
    parts::with_arguments(shakedown::test(Echo).nodes(1).workload(messages)).run();
}
