// Answers with every string that Express finds for email at /flat, or else for user[email], as a JSON array.
const express = require("express");
const multer = require("multer");

const app = express();
app.set("query parser", "extended");
app.use(express.urlencoded({ extended: true }), express.json(), multer().any());
app.use((request, response) => {
  const found = [request.body, request.query].map((fields) => (request.path === "/flat" ? fields : fields?.user)?.email);
  response.json(found.flat().filter((value) => typeof value === "string"));
});
app.use((_error, _request, response, _next) => response.json([]));
app.listen(Number(process.argv[2]), "127.0.0.1");
